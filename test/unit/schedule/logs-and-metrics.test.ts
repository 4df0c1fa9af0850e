import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { describe, expect, test } from 'vitest';
import { type LogFields, LogWriter } from '../../../src/runtime/reporting/logger.ts';
import { A } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { delay, EVERY_SECOND, fail, iso, ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { elected } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

function recordingLogger() {
  const entries: (LogFields & { level: string; message: string })[] = [];
  const write = (level: string) => (fields: LogFields, message: string) =>
    entries.push({ level, ...fields, message });
  return { entries, logger: { info: write('info'), warn: write('warn'), error: write('error') } };
}

describe.each(kindsOr('groups'))('for schedules on %s,', (kind) => {
  test('each start and end is logged, with its fields repeated in the text', async () => {
    const { entries, logger } = recordingLogger();
    const service = await elected(kind, { logger });
    service.add({}, ({ attempt }, instance) => instance.work(300).then(() => attempt === 1 && fail()));
    await service.runTo(15);
    const logged = entries.filter(({ attempt }) => attempt !== undefined);
    const duration = expect.closeTo(300, -2);
    expect(
      logged.map(({ level, event, attempt, durationMs }) => [level, event, attempt, durationMs]),
    ).toEqual([
      ['info', 'schedule', 1, undefined],
      ['error', 'error', 1, duration],
      ['info', 'schedule', 2, undefined],
      ['info', 'schedule', 2, duration],
    ]);
    for (const { node, schedule, scheduledAt, attempt, durationMs, message } of logged) {
      expect([node, schedule, scheduledAt]).toEqual([service.leader.ip, service.leader.status.name, iso(10)]);
      for (const part of [schedule, scheduledAt, `attempt ${attempt}`, durationMs ? `${durationMs} ms` : ''])
        expect(message).toContain(part);
    }
  });

  test('attempts are counted where they ran, and every instance knows the last duration', async () => {
    const service = await elected(kind);
    const { leader, followers } = service;
    service.add({ timeoutMs: 3_000, maxAttempts: 9, runLeaseMs: 0 }, ({ attempt, signal }, instance) =>
      instance.work(attempt === 2 ? 9_000 : 2_000, signal).then(() => attempt === 1 && fail()),
    );
    await service.runTo(22);
    expect(leader.status.lastRun?.result).toBe('running');
    await service.finish<unknown>(leader.raft.resign());
    await service.runTo(22.9);
    expect(leader.status.attemptCounts).toEqual({ succeeded: 1, failed: 2, interrupted: 1 });
    const registry = new Registry();
    exportToPrometheus(followers[0].process, registry);
    const text = await registry.metrics();
    const labels = `ip="${followers[0].ip}",schedule="${leader.status.name}"`;
    for (const outcome of ['succeeded', 'failed', 'interrupted'])
      expect(text).toContain(`raftbeat_schedule_attempts_total{${labels},outcome="${outcome}"} 0\n`);
    expect(text).toContain(`raftbeat_schedule_last_duration_seconds{${labels}} 2`);
  });
});

test('the last duration is that of the previous run while the next one is in progress', async () => {
  const cluster = new ScheduleCluster();
  void cluster.add({}, (_, peer) => delay(peer, 2_000));
  await cluster.runTo(11);
  expect(cluster.status).not.toHaveProperty('lastDurationMs');
  await cluster.runTo(21);
  expect(cluster.status).toMatchObject({ lastRun: { result: 'running' }, lastDurationMs: 2_000 });
});

test('a busy schedule does not hide the log entries of another one', async () => {
  const { entries, logger } = recordingLogger();
  const cluster = new ScheduleCluster([A], { logger });
  void cluster.add({ name: 'busy', cron: EVERY_SECOND, retryDelaysMs: [0, 0] }, fail);
  void cluster.add({ maxAttempts: 1 }, (_, peer) => delay(peer, 100).then(fail));
  await cluster.runTo(10.5);
  const levels = (name: string) =>
    entries.filter((it) => it.schedule === name && it.attempt).map(({ level }) => level);
  expect(levels('busy')).toHaveLength(20);
  expect(levels('report')).toEqual(['info', 'error']);
});

test('the rate limit forgets schedules that have gone quiet, but not the active ones', () => {
  const { entries, logger } = recordingLogger();
  let now = 0;
  const writer = new LogWriter(logger, { now: () => now });
  const write = (schedule: string, count = 1) => {
    for (let at = 0; at < count; at++)
      writer.writeLimited('info', { node: A, event: 'schedule', schedule }, '');
  };
  write('quiet', 11);
  now = 10_000;
  write('active', 10);
  for (let at = 0; at < 1_000; at++) write(`${at}`);
  entries.length = 0;
  write('active');
  write('quiet');
  expect(entries).toEqual([expect.not.objectContaining({ suppressed: 1 })]);
});
