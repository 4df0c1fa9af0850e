import { LeaderCron } from 'raftbeat/nestjs';
import { inMemory, Replica } from 'raftbeat/replicas';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../support/cleanups.ts';
import { fakeTimers } from '../support/fake-timers.ts';
import { Application, reports } from '../unit/nestjs/application.ts';
import { fragmentOf } from './documents.ts';

test('the NestJS options for one process run a method at once, and warn once', async () => {
  fakeTimers({ now: new Date('2027-01-10T03:00:00.100Z') });
  const recipe = fragmentOf('src/docs/frameworks.md', 'inMemory()');
  const optionsOf = new Function('RaftbeatModule', 'Replica', 'inMemory', `return ${recipe}`);
  const options = optionsOf({ forRoot: (given: object) => given }, Replica, inMemory);
  const job = vi.fn();
  const app = new Application();
  const context = await app.boot({ providers: [reports([LeaderCron('* * * * * *')], job)] }, options);
  cleanups.push(() => Promise.all([context.close(), vi.advanceTimersByTimeAsync(10_000)]));
  await vi.advanceTimersByTimeAsync(1_000);
  expect(job).toHaveBeenCalledOnce();
  expect(app.logs).toEqual([expect.stringContaining('every process runs every job')]);
});
