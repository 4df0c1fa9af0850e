import { describe, expect, test } from 'vitest';
import { A, B } from '../../support/constants.ts';
import { giveJobs } from '../../support/jobs/clusters.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { delay, fail, iso, ScheduleCluster, wallMs } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  type Instance,
  type Job,
  type Service,
} from '../../support/schedules/service.ts';
import { ScheduleRecord, singleNode, storedRun } from '../../support/schedules/stored-state.ts';
import { slowTest } from '../../support/sweeps.ts';

forbidUnhandledRejections();

describe.each(kindsOr('nodes'))('for schedules on %s,', (kind) => {
  describe('when the state is deleted,', () => {
    slowTest('no run is repeated or lost as long as the leader stays up', async () => {
      const service = await elected(kind);
      service.add({ catchUp: 99 });
      for (const seconds of [10.1, 29.9]) {
        await service.runTo(seconds);
        await service.eraseState();
      }
      await service.runTo(41);
      expect([service.ticks, service.codes]).toEqual([[10, 20, 30, 40], []]);
    });

    const replace = async (service: Service, instance: Instance, options: object, job?: Job) => {
      await service.stop(instance);
      void service.launch(instance.ip).add(options, job);
      await service.world.advance(1_500);
    };

    slowTest('a run that was waiting for a retry is reported as skipped', async () => {
      const service = await elected(kind);
      service.add(EVERY_MINUTE, (_, instance) => instance.work(3_000).then(fail));
      await service.runTo(43.5);
      await service.finish(service.leader.control.deleteState());
      await service.runTo(60);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
        expect.stringContaining(`run for ${iso(40)}; its state`),
      ]);
      expect([service.ticks, service.leader.faults.length]).toEqual([[40], 1]);
    });

    slowTest('a failed run is not retried if its schedule was aborted during the run', async () => {
      const service = await elected(kind);
      const cancel = new AbortController();
      service.add({ ...EVERY_MINUTE, signal: cancel.signal, runLeaseMs: 0 }, (_, instance) =>
        instance.work(3_000).then(fail),
      );
      await service.runTo(41);
      const { control } = service.leader;
      cancel.abort();
      await service.finish(control.deleteState());
      await service.runTo(50);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringMatching(/gave up.*state was deleted/)]);
    });

    slowTest.each(['stop', 'kill'] as const)(
      'the run in progress is still retried after a failover (old leader: %s)',
      async (end) => {
        const service = await elected(kind);
        const job: Job = ({ signal }, instance) => instance.work(12_000, signal);
        service.add({ ...EVERY_MINUTE, runLeaseMs: 0 }, job);
        await service.runTo(41);
        await service.eraseState();
        for (const follower of service.followers)
          await replace(service, follower, { ...EVERY_MINUTE, runLeaseMs: 0 }, job);
        await service[end](service.leader);
        await service.runTo(70);
        expect(service.ticks).toEqual([40, 40]);
        expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
      },
    );

    slowTest(
      'a paused schedule resumes and catches up, even if every process has restarted during the pause',
      async () => {
        const service = await elected(kind);
        service.add();
        await service.runTo(11);
        await service.finish(service.leader.control.pause());
        await service.runTo(31);
        for (const instance of [...service.instances]) await replace(service, instance, {});
        await service.finish(service.leader.control.deleteState());
        await service.runTo(39);
        expect([service.ticks, service.leader.faults]).toEqual([[10, 30], []]);
        expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
          expect.stringMatching(`${iso(20)}; the schedule was paused`),
        ]);
      },
    );

    test('no run is repeated, even if the leader dies before the followers have seen the last run', async () => {
      const service = await elected(kind);
      service.add({ catchUp: 99 });
      await service.runTo(20.02);
      const { leader } = service;
      await service.eraseState();
      service.kill(leader);
      await service.runTo(31);
      expect(service.ticks).toEqual([10, 20, 30]);
    });
  });
});

describe('when the schedule state was deleted before the election, the new leader', () => {
  const running = { run: storedRun(0, { result: 'running' }) };

  test.each([
    ['reports nothing if no run was due', {}, 5, null],
    ['reports the unfinished run as skipped', running, 5, `run for ${iso(0)}`],
    ['skips a due run that another leader may have started', {}, 10, `run for ${iso(10)}`],
    [
      'reports the unfinished run and all later due runs as skipped',
      running,
      25,
      `runs from ${iso(0)} through ${iso(20)}`,
    ],
    ['does not repeat a run that a node with a fast clock has started', { cursorMs: wallMs(10) }, 7, null],
  ])('%s', async (_, state, seconds, runs) => {
    const { cluster, record } = singleNode(
      { catchUp: 9, runLeaseMs: 0 },
      undefined,
      new ScheduleRecord().edit(state),
    );
    await cluster.advance(seconds * 1_000 - 500);
    record.value = null;
    await cluster.advance(600);
    await cluster.start();
    await cluster.advance(4_000);
    expect(cluster.ticks()).toEqual([]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual(
      runs === null ? [] : [expect.stringContaining(`${runs}; its state was deleted`)],
    );
    expect(cluster.faults()).toHaveLength(runs === null ? 0 : 1);
  });
});

test('after the schedule state is deleted, a new leader skips runs that the old leader may have started', async () => {
  const { cluster, record } = singleNode({ catchUp: 9 }, undefined, new ScheduleRecord().edit());
  await cluster.advance(10_500);
  record.value = null;
  await cluster.start();
  await cluster.runTo(12);
  expect(cluster.ticks()).toEqual([]);
  expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(iso(10))]);
});

test('if the state is deleted while two expressions take turns, the runs that were due are reported', async () => {
  const definitions = [
    { id: '*/20 * * * * * UTC', firstSeenAtMs: wallMs(-50), replacedAtMs: null },
    { id: '*/10 * * * * * UTC', firstSeenAtMs: wallMs(-100), replacedAtMs: wallMs(-50) },
  ];
  const record = new ScheduleRecord().edit({ definitions, cursorMs: wallMs(-40) });
  const service = await elected('nodes', { usesRecord: true, record });
  giveJobs(service.instances.map(({ raft }) => raft));
  await service.add({}, undefined, service.followers).runTo(6);
  await service.eraseState();
  await service.runTo(8);
  await service.finish<unknown>(service.leader.raft.resign());
  await service.runTo(9.5);
  expect(service.messages('SCHEDULE_SKIPPED')).toContainEqual(
    expect.stringContaining(`runs from ${iso(-30)} through ${iso(0)}; its state was deleted`),
  );
});

test('if a leader is re-elected and the schedule state is then deleted, the leader does not retry an attempt from its earlier term', async () => {
  const cluster = new ScheduleCluster([A, B], { registry: false, handoverMs: 200 });
  const { leader, followers } = await cluster.elect();
  const record = new ScheduleRecord().edit({ cursorMs: wallMs(-10) });
  void cluster.add({ record }, ({ attempt }) => attempt === 1 && delay(leader, 6_000).then(fail));
  await cluster.runTo(1);
  await cluster.finish(leader.node.resign());
  await cluster.runTo(4);
  await cluster.finish(followers[0].node.resign());
  await cluster.runTo(5);
  await cluster.finish(cluster.control.deleteState());
  await cluster.runTo(9);
  expect(cluster.attempts.map(({ attempt }) => attempt)).toEqual([1, 2]);
});

describe('the leader of a single-node cluster', () => {
  test.each(['deleted', 'restored from a backup'])(
    'neither repeats nor skips a run if the schedule state is %s just before the run',
    async (how) => {
      const { cluster, record } = singleNode({ catchUp: 9 });
      await cluster.runTo(5);
      const backup = record.value;
      await cluster.runTo(19.9);
      record.value = how === 'deleted' ? null : backup;
      await cluster.runTo(21);
      expect([cluster.ticks(), cluster.warned('SCHEDULE_SKIPPED')]).toEqual([[10, 20], []]);
    },
  );

  test('resumes a paused schedule after deleteState(), and reports the skipped runs', async () => {
    const record = new ScheduleRecord().edit({ cursorMs: wallMs(-30), pausedAtMs: wallMs(-25) });
    const { cluster } = singleNode({}, undefined, record);
    await cluster.runTo(2);
    await cluster.finish(cluster.control.deleteState());
    await cluster.runTo(3);
    expect([cluster.ticks(), cluster.faults()]).toEqual([[0], []]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`${iso(-20)} through ${iso(-10)}; the schedule was paused`),
    ]);
  });

  test('still retries a failing run if deleteState() is called during the run', async () => {
    const { cluster, record } = singleNode(
      {},
      ({ attempt }, peer) => attempt === 1 && delay(peer, 1_000).then(fail),
    );
    await cluster.runTo(10.5);
    await cluster.finish(cluster.control.deleteState());
    await cluster.runTo(10.9);
    expect(record.state.run).toMatchObject({ scheduledAtMs: wallMs(10), result: 'running' });
    await cluster.runTo(13);
    expect([cluster.ticks(), cluster.errorCodes]).toEqual([[10, 10], ['JOB_FAILED']]);
  });

  test.each([
    ['gives up on a failed run', fail, [expect.stringMatching(/gave up.*state was deleted/)]],
    ['reports no error for a successful run', () => {}, []],
  ])('%s if the schedule is aborted and its state is deleted during the run', async (_, end, errors) => {
    const aborter = new AbortController();
    const { cluster, done } = singleNode({ signal: aborter.signal, runLeaseMs: 0 }, (_, peer) =>
      delay(peer, 900).then(end),
    );
    await cluster.runTo(10.5);
    aborter.abort();
    await cluster.finish(cluster.control.deleteState());
    await cluster.finish(done);
    expect(cluster.errorMessages).toEqual(errors);
  });
});

test('a backup that is restored during a failing retry is not mistaken for another leader', async () => {
  const aborter = new AbortController();
  const record = new ScheduleRecord().edit({ run: storedRun(0) });
  const backup = record.value;
  const { cluster, done } = singleNode(
    { signal: aborter.signal, runLeaseMs: 0 },
    ({ attempt }, peer) => (attempt === 1 ? fail() : delay(peer, 900).then(fail)),
    record,
  );
  await cluster.runTo(11.5);
  aborter.abort();
  await cluster.runTo(11.6);
  record.value = backup;
  await cluster.finish(done);
  expect(cluster.warned('SCHEDULE_INTERRUPTED')).toEqual([expect.not.stringContaining('ignores the result')]);
  expect(cluster.errorMessages.at(-1)).toContain(`gave up on the run for ${iso(10)}`);
});

describe('when a backup from the middle of a run is restored after the run has succeeded,', () => {
  const slow: Job = ({ attempt }, instance) => instance.work(2_000).then(() => attempt === 1 && fail());

  slowTest.each([
    ['the first attempt', 41, false],
    ['the wait for a retry', 42.5, false],
    ['the retry', 44, false],
    ['the retry, with a new leader', 44, true],
  ])('the run is not repeated (backup during %s)', async (_, seconds, failsOver) => {
    const service = (await elected('replicas')).add(EVERY_MINUTE, slow);
    await service.runTo(seconds);
    const backup = service.record.value;
    await service.runTo(50);
    if (failsOver) service.kill(service.leader);
    service.record.value = backup;
    await service.runTo(60);
    expect([service.ticks, service.leader.faults]).toEqual([[40, 40], []]);
    expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
  });

  test.each([
    ['regular', 10.5],
    ['manual', 12.5],
  ])('the %s run is not repeated, but a later request for its time runs', async (_, seconds) => {
    const { cluster, record } = singleNode({}, (_, peer) => delay(peer, 900));
    const again = () => cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(10)) }));
    let backup: string | null = null;
    cluster.peer(A).host.setTimer(() => {
      backup = record.value;
    }, seconds * 1_000);
    await cluster.runTo(12);
    await again();
    await cluster.runTo(14);
    record.value = backup;
    await cluster.runTo(17);
    expect(cluster.ticks()).toEqual([10, 10]);
    await again();
    await cluster.runTo(19.5);
    expect(cluster.ticks()).toEqual([10, 10, 10]);
  });
});

test('a repeated manual run keeps its retries, although an earlier one for the same time has succeeded', async () => {
  const { cluster } = singleNode({ cron: '@yearly' }, ({ attempt }) => attempt === 1 && fail());
  for (const seconds of [1, 5]) {
    await cluster.runTo(seconds);
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(0)) }));
  }
  await cluster.runTo(9);
  expect(cluster.attempts.map(({ attempt }) => attempt)).toEqual([1, 2, 1, 2]);
});

test('a repeated manual run keeps its retry, although the clock has stepped back since an earlier one', async () => {
  const { cluster } = singleNode({ cron: '@yearly' }, (): unknown => cluster.attempts.length === 2 && fail());
  const again = () => cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(0)) }));
  await cluster.runTo(4);
  await again();
  await cluster.runTo(5);
  cluster.peer(A).host.stepWall(-3_000);
  await again();
  await cluster.runTo(9);
  expect(cluster.attempts.map(({ attempt }) => attempt)).toEqual([1, 1, 2]);
});

describe('when deleteState() drops the retry of a manual run,', () => {
  test.each([
    ['after', 11.5],
    ['before', -25],
  ])('only that run is reported as lost, if its time is %s a paused run', async (_, seconds) => {
    const { cluster } = singleNode(
      { maxAttempts: 9 },
      ({ scheduledAt }) => scheduledAt.getTime() !== wallMs(10) && fail(),
    );
    await cluster.runTo(2);
    await cluster.finish(cluster.control.pause());
    await cluster.runTo(12);
    await cluster.finish(cluster.control.runNow({ scheduledAt: new Date(wallMs(seconds)) }));
    await cluster.runTo(13.5);
    await cluster.finish(cluster.control.deleteState());
    await cluster.runTo(19);
    expect(cluster.ticks()).toEqual([seconds, seconds, 10]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`the missed run for ${iso(seconds)}; its state was deleted`),
    ]);
    expect(cluster.status?.lostRuns).toEqual({ firstMs: wallMs(seconds), lastMs: wallMs(seconds) });
  });

  test('a new leader does not report the completed runs since its time', async () => {
    const run = storedRun(-35, { result: 'running', isManual: true });
    const { cluster, record } = singleNode({ runLeaseMs: 0 }, undefined, new ScheduleRecord().edit({ run }));
    await cluster.advance(24_500);
    record.value = null;
    await cluster.advance(600);
    await cluster.start();
    await cluster.advance(4_000);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`the missed run for ${iso(-35)};`),
      expect.stringContaining(`runs from ${iso(10)} through ${iso(20)};`),
    ]);
  });
});

test.each([
  ['saw the deletion', true, /; its state was deleted, and a leader/],
  ['registered after the deletion', false, /, or its state was deleted$/],
])('a follower that %s names it as a cause of skipped runs', async (_, isEarly, reason) => {
  const service = await elected('replicas');
  const { leader } = service;
  const [follower, other] = service.followers;
  service.kill(other);
  service.add({}, undefined, isEarly ? [leader, follower] : [leader]);
  await service.runTo(12);
  leader.isDisconnected = true;
  if (isEarly) await service.finish(follower.control.deleteState());
  else await service.eraseState().then(() => void follower.add());
  await service.world.advance(10);
  follower.isDisconnected = true;
  await service.runTo(41);
  leader.isDisconnected = false;
  await service.runTo(48);
  follower.isDisconnected = false;
  await service.runTo(65);
  const skips = service.problems.filter(
    ({ code, instance }) => code === 'SCHEDULE_SKIPPED' && instance === follower,
  );
  expect(skips.map(({ message }) => message)).toEqual([expect.stringMatching(reason)]);
});
