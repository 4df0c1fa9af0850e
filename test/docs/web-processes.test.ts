// Checks "Web and worker processes" in replicas.md, and "Jobs on only some instances" in frameworks.md.
import { LeaderCron } from 'raftbeat/nestjs';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../support/cleanups.ts';
import { fakeTimers } from '../support/fake-timers.ts';
import { Application, reports } from '../unit/nestjs/application.ts';

test.for([
  { priority: 0, hasJobClass: false, isReported: true },
  { priority: 0, hasJobClass: true, isReported: true },
  { priority: 1, hasJobClass: false, isReported: false },
])('only priority 0 lets a web process report that no worker is up: %o', async (web) => {
  fakeTimers();
  const job = vi.fn();
  const app = new Application();
  const codes: string[] = [];
  const replica = new Replica({ record: new MemoryRecord(), priority: web.priority });
  replica.on('warning', ({ code }) => codes.push(code));
  const context = await app.boot(
    { providers: web.hasJobClass ? [reports([LeaderCron('* * * * * *')], job)] : [] },
    { elector: () => replica, schedules: { record: new MemoryRecord() } },
  );
  cleanups.push(() => Promise.all([context.close(), vi.advanceTimersByTimeAsync(10_000)]));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(codes.includes('NO_LEADER')).toBe(web.isReported);
  expect(job).not.toHaveBeenCalled();
});
