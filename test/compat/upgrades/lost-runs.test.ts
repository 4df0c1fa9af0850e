// The previous release and this one take turns on one schedule's state, as in an upgrade and a rollback.
import { once } from 'node:events';
import * as replicas from 'raftbeat/replicas';
import * as schedules from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { attemptsOn, fail, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';

const range = (first: number, last = first) => ({ firstMs: wallMs(first), lastMs: wallMs(last) });

test('lost runs and cancels survive an upgrade, a rollback and another upgrade', async () => {
  using previous = new Previous();
  const current = { ...replicas, ...schedules };
  const released = {
    ...(await previous.import<typeof replicas>('./replicas')),
    ...(await previous.import<typeof schedules>('./schedule')),
  };
  const world = new World();
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  const errors = new Set<string>();
  let job: (context: schedules.ScheduleContext) => unknown = fail;
  let running: replicas.Replica | undefined;
  const deploy = async (release: typeof current, label: string) => {
    if (running) await world.settle(running.stop(), 5 * L);
    const raft = new release.Replica({ record: lease, label, leaderTimeoutMs: L, clock: world.host() });
    running = raft.on('warning', () => {}).on('error', ({ code }) => errors.add(code));
    const options = {
      name: 'report',
      cron: '*/10 * * * * *',
      maxAttempts: 1,
      history: 'none',
      record,
    } as const;
    void release.schedule(raft, options, (context) => job(context));
    await world.settle(raft.elect(), 3 * L);
    await world.advance(L);
    const control = release.controlSchedule(raft, 'report');
    const run = async (seconds: number, call: typeof job): Promise<void> => {
      job = call;
      await world.settle(control.runNow({ scheduledAt: new Date(wallMs(seconds)) }), L);
      await world.advance(2 * L);
    };
    const cancel = async (seconds: number): Promise<void> => {
      await run(seconds, ({ signal }) => once(signal, 'abort'));
      await world.settle(release.cancelRun(raft, 'report', new Date(wallMs(seconds))), L);
      await world.advance(2 * L);
    };
    return { raft, control, run, cancel, lostRuns: () => raft.metrics().schedules?.[0]?.lostRuns };
  };
  const succeed = (): void => {};

  let app = await deploy(released, 'old');
  await world.advance(52_000 - world.now);
  await world.settle(app.control.pause(), L);

  app = await deploy(current, 'new');
  expect(app.lostRuns()).toEqual(range(10, 50));
  await app.run(20, succeed);
  await app.run(55, fail);
  await app.cancel(1);
  expect(app.lostRuns()?.ranges).toEqual([range(10), range(30, 50), range(55)]);
  expect(attemptsOn(app.raft)).toMatchObject([{ instance: 'new', wasCanceled: true }]);

  app = await deploy(released, 'old');
  expect(app.lostRuns()?.ranges).toEqual([range(10), range(30, 50), range(55)]);
  await app.run(10, succeed);
  await app.cancel(2);

  app = await deploy(current, 'new');
  expect(app.lostRuns()).toEqual({ ...range(30, 55), ranges: [range(30, 50), range(55)] });
  expect(attemptsOn(app.raft)).toMatchObject([{ instance: 'old', wasCanceled: true }]);
  for (const seconds of [55, 40, 50, 30]) await app.run(seconds, succeed);
  expect(app.lostRuns()).toBeUndefined();
  expect([...errors]).toEqual(['JOB_FAILED']);
  await world.settle(app.raft.stop(), 5 * L);
});
