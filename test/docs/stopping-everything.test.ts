// Follows "Stopping everything at once" in shutdown.md.
import { describe, expect, test } from 'vitest';
import { iso } from '../support/schedules/schedule-cluster.ts';
import { EVERY_MINUTE, elected, type Job, KINDS, Service } from '../support/schedules/service.ts';

/** Ignores its signal, and is shorter than `handoverMs`. */
const job: Job = (_, instance) => instance.work(500);

/** The run lease expires before the next run is due. */
const SHORT_LEASE = { ...EVERY_MINUTE, runLeaseMs: 10_000 };

/** Stops all instances together, starts them again, and returns the attempts that have started by 95 s. */
async function restartAll(service: Service, options: object): Promise<number[]> {
  const { instances } = service;
  await service.finish(Promise.all(instances.map(({ process }) => process.stop())));
  for (const instance of instances) service.kill(instance);
  service.isRecordDown = false;
  for (const { ip } of instances) service.launch(ip);
  await service.add(options, job).runTo(95);
  return service.starts.map(({ attempt }) => attempt);
}

async function duringRun(service: Service, options: object): Promise<Service> {
  await service.add(options, job).runTo(40.1);
  return service;
}

/** Returns nodes whose stores offer only the `RaftStore` contract. */
async function withCustomStores(): Promise<Service> {
  const service = new Service('nodes');
  for (const store of service.stores.values())
    Object.defineProperty(store, 'internalResults', { value: undefined });
  await service.runTo(5);
  return service;
}

describe('if all nodes stop during a run,', () => {
  test('a schedule in the registry does not repeat it', async () => {
    const service = await duringRun(await elected('nodes'), SHORT_LEASE);
    expect(await restartAll(service, SHORT_LEASE)).toEqual([1]);
  });

  test('nodes with a custom store repeat it', async () => {
    const service = await duringRun(await withCustomStores(), SHORT_LEASE);
    expect(await restartAll(service, SHORT_LEASE)).toEqual([1, 2]);
  });

  test('nodes with a custom store and maxAttempts: 1 report it as failed', async () => {
    const options = { ...SHORT_LEASE, maxAttempts: 1 };
    const service = await duringRun(await withCustomStores(), options);
    expect(await restartAll(service, options)).toEqual([1]);
    expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('has no recorded result')]);
  });

  test('a schedule with a record does not repeat it', async () => {
    const service = await duringRun(await elected('nodes', { usesRecord: true }), EVERY_MINUTE);
    expect(await restartAll(service, EVERY_MINUTE)).toEqual([1]);
  });
});

test('runNow() makes up for a run that was due while a schedule moved to a record', async () => {
  const service = await elected('nodes');
  const old = new AbortController();
  await service.add({ ...EVERY_MINUTE, signal: old.signal }).runTo(45);
  await service.finish(service.leader.control.pause());
  await service.runTo(105);
  old.abort();
  await service.add({ ...EVERY_MINUTE, record: service.record }).runTo(115);
  expect([service.ticks, service.codes]).toEqual([[40], []]);
  await service.finish(service.leader.control.runNow({ scheduledAt: new Date(iso(100)) }));
  await service.runTo(161);
  expect(service.ticks).toEqual([40, 100, 160]);
});

describe.each(KINDS)('on %s, a leased run', (kind) => {
  test.each([
    ['is repeated if the database stops with the service', true, [1, 2]],
    ['is not repeated if the service stops first', false, [1]],
  ])('%s', async (_, isRecordDown, attempts) => {
    const service = await duringRun(await elected(kind, { usesRecord: true }), SHORT_LEASE);
    service.isRecordDown = isRecordDown;
    expect(await restartAll(service, SHORT_LEASE)).toEqual(attempts);
  });
});
