import { controlSchedule, schedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { elected, KINDS } from '../../support/schedules/service.js';

const bound = (target, key) => (typeof target[key] === 'function' ? target[key].bind(target) : target[key]);

const PROXIES = {
  'forwards from an empty target': (raft) => new Proxy({}, { get: (_, key) => bound(raft, key) }),
  'binds the methods of its target': (raft) => new Proxy(raft, { get: bound }),
  'ignores symbols': (raft) =>
    new Proxy({}, { get: (_, key) => (typeof key === 'symbol' ? undefined : bound(raft, key)) }),
  'makes every method asynchronous': (raft) =>
    new Proxy(raft, {
      get: (_, key) => (typeof raft[key] === 'function' ? async (...args) => raft[key](...args) : raft[key]),
    }),
};

describe.each(KINDS)('on %s,', (kind) => {
  test.each(Object.entries(PROXIES))('a schedule works through a proxy that %s', async (_, wrap) => {
    const service = await elected(kind);
    const raft = wrap(service.leader.raft);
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
