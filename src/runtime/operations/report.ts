import type { HostMetrics, JobFault, RaftMetrics, ScheduleAttempt } from '../../wire/metrics-reply.ts';
import type { JobsReport, ScheduleReport } from '../../wire/schedules.ts';
import { withoutColors } from '../color-codes.ts';
import { redactFault, redactJobErrors } from '../health/health.ts';
import type { HostedSchedule } from '../jobs/schedule-host.ts';

/** The part of a report that does not depend on the client. Its `jobFaults` may include those of schedules. */
export type InstanceView = Omit<JobsReport, 'nowMs' | 'errors' | 'schedules'>;

/** Describes a node, replica or host by its metrics. */
export function viewOf(kind: JobsReport['kind'], all: RaftMetrics | HostMetrics): InstanceView {
  const { schedules: _schedules, ...metrics } = all;
  const { ip: instance, isRunning, health, jobs } = metrics;
  const leader = 'leader' in metrics ? metrics.leader : null;
  return { instance, kind, isRunning, leader, jobFaults: health.jobFaults, ...(jobs && { jobs }), metrics };
}

/** @param errors whether the client may see the texts of errors */
export function reportOf(
  { metrics, jobFaults, ...view }: InstanceView,
  schedules: readonly Pick<HostedSchedule, 'status' | 'attempts' | 'fault' | 'lostRunCount' | 'unreadable'>[],
  nowMs: number,
  errors: boolean,
): JobsReport {
  const shown = (fault: JobFault): JobFault => (errors ? fault : redactFault(fault));
  // A stored error can contain color codes.
  const shownAttempt = ({ error, ...attempt }: ScheduleAttempt): ScheduleAttempt =>
    errors && error !== undefined ? { ...attempt, error: withoutColors(error) } : attempt;
  return {
    ...view,
    nowMs,
    errors,
    jobFaults: jobFaults.filter(({ schedule }) => schedule === undefined).map(shown),
    schedules: schedules.map((schedule): ScheduleReport => {
      const fault = schedule.fault();
      const unreadable = schedule.unreadable?.();
      const lostRunCount = schedule.lostRunCount?.() ?? 0;
      return {
        ...schedule.status(),
        fault: fault && shown(fault),
        attempts: schedule.attempts().map(shownAttempt),
        ...(lostRunCount > 0 && { lostRunCount }),
        ...(unreadable && { unreadable: errors ? unreadable : { wasRead: unreadable.wasRead } }),
      };
    }),
    ...(metrics !== undefined && { metrics: errors ? metrics : redactJobErrors(metrics) }),
  };
}
