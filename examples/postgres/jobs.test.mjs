import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { runJobs } from './jobs.mjs';

// Fake timers do not affect node:timers/promises.
vi.mock('node:timers/promises', () => ({
  setTimeout: (ms) => new Promise((done) => setTimeout(done, ms)),
}));

test('both jobs survive a failover', async () => {
  vi.useFakeTimers({ now: new Date('2027-01-10T02:59:48Z') });
  const [lease, schedules] = [new MemoryRecord(), new MemoryRecord()];
  const instances = ['a', 'b'].map((label) => {
    const raft = new Replica({ record: lease, label });
    const work = { poll: vi.fn(), sendReport: vi.fn() };
    raft.start().then(() => runJobs(raft, schedules, work));
    return { raft, ...work };
  });
  await vi.advanceTimersByTimeAsync(10_000);
  const [a, b] = instances;
  const [leader, follower] = a.raft.isLeader() ? [a, b] : [b, a];
  expect(follower.poll).not.toHaveBeenCalled();

  for (const record of [lease, schedules]) record.isolate(leader.raft.label);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(follower.poll).toHaveBeenCalled();
  expect(follower.sendReport).toHaveBeenCalledOnce();
  expect(leader.sendReport).not.toHaveBeenCalled();
  await Promise.all([a.raft.stop(), b.raft.stop(), vi.advanceTimersByTimeAsync(10_000)]);
});
