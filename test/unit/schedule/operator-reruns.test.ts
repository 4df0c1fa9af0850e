import { describe, expect, test } from 'vitest';
import { SCHEDULING } from '../../../src/runtime/jobs/schedule-host.js';
import { A } from '../../support/constants.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { fail, type ScheduleCluster, wallMs } from '../../support/schedules/schedule-cluster.js';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.js';

forbidUnhandledRejections();

/** Asks for a run as the dashboard and the CLI do. */
function runAgain(cluster: ScheduleCluster, time: string | number) {
  const hosted = SCHEDULING.of(cluster.node(A)).host.schedules.get('report');
  return cluster.finish(Promise.resolve(hosted?.control.runNow({ scheduledAt: new Date(time) })));
}

describe('an operator who asks for a failed run', () => {
  test.each([
    ['during a default backoff', {}, 10.2, 10, [10, 10]],
    ['during a configured wait', { retryDelaysMs: [60_000] }, 12, 10, [10, 10]],
    ['after the last attempt', { maxAttempts: 1 }, 12, 10, [10, 10]],
    ['while another run waits', {}, 10.2, 0, [10, 10, 0]],
  ])('%s gets it once', async (_, options, seconds, requested, ticks) => {
    const { cluster } = singleNode(options, () => cluster.attempts.length === 1 && fail());
    await cluster.runTo(seconds);
    await runAgain(cluster, wallMs(requested));
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual(ticks);
  });
});

describe('for a schedule at 03:00 local time,', () => {
  async function daily(timeZone: string, record = new ScheduleRecord()) {
    const { cluster } = singleNode({ cron: '0 3 * * *', timeZone }, undefined, record);
    await cluster.runTo(1);
    return cluster;
  }

  test.each([
    ['Europe/Berlin', '2023-11-13T02:00:00.000Z'],
    ['America/New_York', '2023-11-13T08:00:00.000Z'],
  ])('03:00 UTC is rejected in %s, naming the nearest run', async (timeZone, nearest) => {
    const cluster = await daily(timeZone);
    await expect(runAgain(cluster, '2023-11-13T03:00:00Z')).rejects.toMatchObject({
      code: 'BAD_REQUEST',
      message: expect.stringMatching(`${timeZone}.*${nearest}`),
    });
    await cluster.runTo(3);
    expect(cluster.attempts).toEqual([]);
  });

  const ms = Date.parse('2023-11-13T03:00:00Z');
  test.each([
    ['a due time', ms - 3_600_000, {}],
    ['a time that is due in neither zone', ms + 1_000, {}],
    ['a time that was attempted before the zone changed', ms, { run: storedRun(0, { scheduledAtMs: ms }) }],
    [
      'a time that was skipped before',
      ms,
      { loss: { cause: 'skipped', firstMs: 0, lastMs: ms, clearedFromMs: 0 } as const },
    ],
  ])('%s is accepted', async (_, time, state) => {
    const cluster = await daily('Europe/Berlin', new ScheduleRecord().edit(state));
    await runAgain(cluster, time);
    await cluster.runTo(3);
    expect(cluster.attempts.map(({ scheduledAt }) => scheduledAt.getTime())).toEqual([time]);
  });
});
