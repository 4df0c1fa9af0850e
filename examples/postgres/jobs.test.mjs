import { startJobs } from 'raftbeat/jobs';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { runJobs } from './jobs.mjs';

// Fake timers do not affect node:timers/promises.
vi.mock('node:timers/promises', () => ({
  setTimeout: (ms) => new Promise((done) => setTimeout(done, ms)),
}));

test('both jobs survive a failover', async () => {
  vi.useFakeTimers({ now: new Date('2027-01-10T02:59:48Z') });
  const record = new MemoryRecord();
  async function start(label) {
    const jobs = await startJobs({ record, label, stopOnSignals: false });
    const work = { poll: vi.fn(), sendReport: vi.fn() };
    void runJobs(jobs, work);
    return { jobs, ...work };
  }
  const [a, b] = [await start('a'), await start('b')];
  await vi.advanceTimersByTimeAsync(10_000);
  const [leader, follower] = a.jobs.isLeader() ? [a, b] : [b, a];
  expect(follower.poll).not.toHaveBeenCalled();

  record.isolate(leader.jobs.label);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(follower.poll).toHaveBeenCalled();
  expect(follower.sendReport).toHaveBeenCalledOnce();
  expect(leader.sendReport).not.toHaveBeenCalled();
  await Promise.all([a.jobs.stop(), b.jobs.stop(), vi.advanceTimersByTimeAsync(10_000)]);
});
