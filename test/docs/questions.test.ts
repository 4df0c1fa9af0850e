// Checks the manual's answers to common questions about schedules.
import { startJobs } from 'raftbeat/jobs';
import { inMemory } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { EVERY_MINUTE, elected } from '../support/schedules/service.js';

const DEFAULTS = { leaderTimeoutMs: 5_000, handoverMs: 5_000 };
const LEASED = { ...EVERY_MINUTE, runLeaseMs: 60_000 };

describe('a run that outlasts its interval', () => {
  test.for([
    { catchUp: 'latest', ticks: [40, 160, 220] },
    { catchUp: 2, ticks: [40, 100, 160, 220] },
    { catchUp: 'none', ticks: [40, 220] },
  ] as const)('is followed by $ticks with catchUp $catchUp', async ({ catchUp, ticks }) => {
    const service = await elected('replicas', DEFAULTS);
    service.add(
      { ...LEASED, catchUp },
      (_, instance) => service.starts.length === 1 && instance.work(150_000),
    );
    await service.runTo(189);
    expect(service.ticks).toEqual([40]);
    expect(service.starts[0]?.signal.aborted).toBe(false);
    expect(service.codes).toContain('SCHEDULE_OVERDUE');
    await service.runTo(230);
    expect(service.ticks).toEqual(ticks);
    expect(service.codes.includes('SCHEDULE_SKIPPED')).toBe(catchUp !== 2);
  });
});

test('an environment that shares the record takes the runs without a warning', async () => {
  const service = await elected('replicas', DEFAULTS);
  await service.runTo(10);
  const staging = service.leader;
  service.add(LEASED);
  await service.runTo(170);
  expect(service.starts.map(({ instance }) => instance)).toEqual([staging, staging, staging]);
  expect(service.codes).toEqual([]);
});

describe('when every instance is paused', () => {
  async function pauseAll(workMs: number) {
    const service = await elected('replicas', DEFAULTS);
    service.add({ ...LEASED, cron: '14,16,18 22 * * *' }, (_, instance) => instance.work(workMs));
    await service.runTo(45);
    for (const { clock } of service.instances) clock.stall();
    await service.runTo(400);
    expect(service.ticks).toEqual([40]);
    expect(service.leader).toBeUndefined();
    for (const { clock } of service.instances) clock.resume();
    await service.runTo(500);
    return service;
  }

  test('only the latest missed run starts afterwards', async () => {
    expect((await pauseAll(0)).ticks).toEqual([40, 280]);
  });

  test('a run in progress loses its lease', async () => {
    const service = await pauseAll(20_000);
    expect(service.starts[0]?.signal.aborted).toBe(true);
  });
});

test.for([
  [{ cron: '61 * * * *' }, 'BAD_OPTION', 'BAD_OPTION'],
  [{ runLeaseMs: -1 }, 'BAD_OPTION', 'UNKNOWN_OPTION'],
  [{ retryDelaysMs: 1 }, 'BAD_OPTION', 'UNKNOWN_OPTION'],
  [{ history: 1 }, 'BAD_OPTION', 'UNKNOWN_OPTION'],
  [{ maxAbandoned: -1 }, 'UNKNOWN_OPTION', 'UNKNOWN_OPTION'],
  [{ timezone: 'UTC' }, 'BAD_OPTION', 'BAD_OPTION'],
  [{ maxAttemps: 1 }, 'BAD_OPTION', 'BAD_OPTION'],
  [{ timeout: 5 }, 'UNKNOWN_OPTION', 'UNKNOWN_OPTION'],
] as [object, string, string][])(
  'the mistake %j gives %s from the method, and %s from the function',
  async ([mistake, ...expected]) => {
    const options = { name: 'report', cron: '@daily', record: inMemory(), ...mistake };
    const codes: string[] = [];
    for (const isMethod of [true, false]) {
      const jobs = await startJobs({ record: inMemory({ warn: false }), stopOnSignals: false });
      const { code } = await new Promise<{ code: string }>((resolve, reject) => {
        jobs.on('warning', resolve);
        if (isMethod) jobs.schedule(options, () => {});
        else schedule(jobs, options, () => {}).catch(reject);
      }).catch((error) => error);
      codes.push(code);
      await jobs.stop();
    }
    expect(codes).toEqual(expected);
  },
);
