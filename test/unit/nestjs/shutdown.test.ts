import type { RaftNode } from 'raftbeat';
import { ELECTOR, LeaderCron, RaftbeatModule } from 'raftbeat/nestjs';
import type { ScheduleContext } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { gate, outcome } from '../../support/promises.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { Application, EVERY_TEN_SECONDS, moduleOf, reports, setEnv } from './application.ts';

test('with plain forRoot(), a shutdown waits for a run, and does not abort it', async () => {
  const [folder, remove] = await makeDirectory();
  cleanups.push(remove);
  setEnv('RAFTBEAT_DATA_DIR', folder);
  const [started, end] = [gate(), gate()];
  const signals: AbortSignal[] = [];
  const send = ({ signal }: ScheduleContext) => {
    signals.push(signal);
    started.open();
    return end.shut;
  };
  const providers = [reports([LeaderCron('@yearly', { firstRun: 'at-startup' })], send)];
  const root = moduleOf('AppModule', { imports: [RaftbeatModule.forRoot()], providers });
  const context = await new Application().bootModule(root);
  const raft = context.get<RaftNode>(ELECTOR);
  await started.shut;
  const closed = context.close();
  expect(await outcome(closed)).toBe('pending');
  const metrics = raft.metrics();
  end.open();
  await closed;
  expect(metrics).toMatchObject({ isRunning: false, leasedRuns: 1 });
  expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  expect(raft.getDatum('raftbeat/schedules/Reports.send')?.value).toMatchObject({
    run: { result: 'succeeded' },
  });
});

test.each([
  [undefined, false],
  [0, true],
])('with a record and runLeaseMs: %s, whether a shutdown aborts a run is %s', async (runLeaseMs, aborts) => {
  const app = new Application();
  const end = gate();
  const signals: AbortSignal[] = [];
  const send = ({ signal }: ScheduleContext) => signals.push(signal) && end.shut;
  const context = await app.boot(
    { providers: [reports([LeaderCron(EVERY_TEN_SECONDS)], send)] },
    { schedules: { record: new MemoryRecord(), runLeaseMs } },
  );
  await app.advance(11_000);
  const closed = context.close();
  await app.advance(10_000);
  expect([signals.map(({ aborted }) => aborted), (await outcome(closed)) !== 'pending']).toEqual([
    [aborts],
    aborts,
  ]);
  end.open();
  await app.finish(closed);
});
