import type { ScheduleOptions } from 'raftbeat/schedule';
import type { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { elected, KINDS } from '../../../support/schedules/service.ts';
import type { World } from '../../../support/virtual/time.ts';

/** Due at 10 s of virtual time, and then once an hour. */
const HOURLY = { name: 'report', cron: '30 13 * * * *' } satisfies ScheduleOptions;
const JOB_MS = 180_000;

async function writesOfOneRun(world: World, record: MemoryRecord): Promise<number> {
  await world.advance(9_000 - world.now);
  const swap = vi.spyOn(record, 'swap');
  await world.advance(JOB_MS + 20_000);
  expect(Object.values(JSON.parse(record.value ?? '').schedules)).toMatchObject([
    { run: { result: 'succeeded' } },
  ]);
  return swap.mock.calls.length;
}

test.each(KINDS)('under a stable leader of %s, runLeaseMs adds no write', async (kind) => {
  const service = await elected(kind, { usesRecord: true });
  service.add({ ...HOURLY, runLeaseMs: 20_000 }, (_, instance) => instance.work(JOB_MS));
  expect(await writesOfOneRun(service.world, service.record)).toBe(2);
});
