import type { ScheduleRunStatus, ScheduleStatus } from '../wire/metrics-reply.js';
import type { Calendar } from './calendar.js';
import type { History } from './history.js';
import type { Run } from './state.js';

export function statusOf(name: string, calendar: Calendar, history: History): ScheduleStatus {
  const { run, lastSuccessAtMs, pausedAtMs, requestedRunAtMs } = history.state;
  const next = history.nextDueMs;
  return {
    name,
    cron: calendar.cron,
    timeZone: calendar.timeZone,
    lastRun: run && runStatusOf(run),
    lastSuccessAtMs,
    nextRunAtMs: next === Infinity ? null : next,
    ...(pausedAtMs !== undefined && { pausedAtMs }),
    ...(requestedRunAtMs !== undefined && { requestedRunAtMs }),
  };
}

function runStatusOf({
  attemptId: _id,
  term: _term,
  handovers: _handovers,
  ...status
}: Run): ScheduleRunStatus {
  return status;
}
