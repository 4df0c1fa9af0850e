import { controlSchedule, type ScheduleTarget, schedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { kindsOr } from '../../support/schedules/kinds.js';
import { elected } from '../../support/schedules/service.js';
import { ScheduleRecord, singleNode } from '../../support/schedules/stored-state.js';

function read(target: object, key: PropertyKey, wrap = (method: () => unknown) => method): unknown {
  const value = Reflect.get(target, key);
  return typeof value === 'function' ? wrap(value.bind(target)) : value;
}

const asynchronous =
  (method: (...args: unknown[]) => unknown) =>
  async (...args: unknown[]) =>
    method(...args);

function deep(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return new Proxy(value, { get: (_, key) => deep(read(value, key)) });
}

const PROXIES: Record<string, (raft: object) => object> = {
  'wraps every object in another proxy': (raft) => deep(raft) as object,
  'forwards from an empty target': (raft) => new Proxy({}, { get: (_, key) => read(raft, key) }),
  'binds the methods of its target': (raft) => new Proxy(raft, { get: (_, key) => read(raft, key) }),
  'ignores symbols': (raft) =>
    new Proxy({}, { get: (_, key) => (typeof key === 'symbol' ? undefined : read(raft, key)) }),
  'takes every string for a method': (raft) =>
    new Proxy(raft, {
      get: (_, key) =>
        key === 'leader' || typeof key === 'symbol' ? read(raft, key) : Reflect.get(raft, key).bind(raft),
    }),
  'makes every method asynchronous': (raft) =>
    new Proxy(raft, { get: (_, key) => read(raft, key, asynchronous) }),
};

describe.each(kindsOr('groups'))('on %s,', (kind) => {
  test.each(Object.entries(PROXIES))('a schedule works through a proxy that %s', async (_, wrap) => {
    const service = await elected(kind);
    const raft = wrap(service.leader.raft) as ScheduleTarget;
    const job = vi.fn();
    const done = schedule(
      raft,
      { name: 'report', cron: '*/10 * * * * *', record: service.leader.record },
      job,
    );
    await Promise.race([done, service.runTo(11)]);
    await service.finish(controlSchedule(raft, 'report').pause());
    await service.runTo(21);
    expect(job).toHaveBeenCalledOnce();
  });
});

test('a schedule works with a record behind a proxy that takes every property for a method', async () => {
  const record = new Proxy(new ScheduleRecord(), {
    get: (target, key) => Reflect.get(target, key).bind(target),
  });
  const { cluster } = singleNode({}, undefined, record);
  await cluster.runTo(11);
  expect(cluster.ticks()).toEqual([10]);
});
