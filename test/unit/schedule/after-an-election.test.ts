import { describe, expect, test } from 'vitest';
import { EVERY_SECOND } from '../../support/schedules/schedule-cluster.ts';
import { KINDS, Service } from '../../support/schedules/service.ts';

const OPTIONS = { cron: EVERY_SECOND, catchUp: 'none', maxAttempts: 1 } as const;

/** Kills the leader just before the run at 11 s. A run may be up to 17 s late because of this failover. */
async function failOver(kind: Service['kind'], jobMs: number): Promise<Service> {
  const service = new Service(kind, { leaderTimeoutMs: 4_000, handoverMs: 1_000 });
  await service.runTo(9.5);
  const { leader } = service;
  service.add(OPTIONS, (_, instance) => instance.work(instance === leader ? 1 : jobMs));
  await service.runTo(10.9);
  service.kill(leader);
  return service;
}

describe.each(KINDS)("%s with catchUp: 'none'", (kind) => {
  test('skip no run that becomes due while the runs of a failover are executed', async () => {
    const service = await failOver(kind, 700);
    await service.runTo(35.5);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
    expect(service.ticks).toEqual(Array.from({ length: 26 }, (_, at) => 10 + at));
  });
});

test('a job that is slower than its schedule still skips runs after a failover', async () => {
  const service = await failOver('replicas', 1_100);
  await service.runTo(25.5);
  expect(service.ticks.at(-1)).toBeGreaterThanOrEqual(24);
});

test.each([
  ['begins after the new leader has caught up', 10, 3],
  ['lasts longer than a failover can', 900, 20],
])('catchUp applies to an outage of the record that %s', async (_, jobMs, seconds) => {
  const service = await failOver('replicas', jobMs);
  await service.runTo(20.5);
  service.isRecordDown = true;
  await service.runTo(20.5 + seconds);
  expect(service.messages('SCHEDULE_SKIPPED')).toEqual([]);
  service.isRecordDown = false;
  await service.runTo(28 + seconds);
  expect(service.messages('SCHEDULE_SKIPPED')).toHaveLength(1);
});
