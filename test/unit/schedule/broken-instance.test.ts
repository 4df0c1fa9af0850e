import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { fail, hang, untilAborted } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS, type Kind } from '../../support/schedules/service.ts';
import { sweepOr } from '../../support/sweeps.ts';

forbidUnhandledRejections();

const CODE = 'SCHEDULE_KEEPS_FAILING';

describe.each(sweepOr<readonly Kind[]>(KINDS, ['replicas']))('when the leader of %s is broken,', (kind) => {
  test('it keeps leading, and names the remedy after three runs, once per streak', async () => {
    const service = await elected(kind);
    const { leader } = service;
    let isBroken = true;
    service.add({ maxAttempts: 3 }, () => isBroken && fail());
    const countAt = (seconds: number) => service.runTo(seconds).then(() => service.messages(CODE).length);
    expect([await countAt(32), await countAt(34), await countAt(69)]).toEqual([0, 1, 1]);
    expect(service.messages(CODE)[0]).toMatch(/^3 scheduled runs .*report".*whileLeader/);
    isBroken = false;
    await service.runTo(71);
    isBroken = true;
    expect([await countAt(102), await countAt(104)]).toEqual([1, 2]);
    expect(service.leader).toBe(leader);
  });

  test('a job that checks the instance moves the schedules before a run fails', async () => {
    const service = await elected(kind);
    const broken = service.leader;
    for (const instance of service.instances) {
      const use = () => instance === broken && service.world.now > 41_000 && fail();
      void instance.add({ cron: '* * * * *' }, use);
      const check = async ({ signal }: { signal: AbortSignal }) => {
        for (;;) await Promise.all([use(), instance.work(10_000, signal)]);
      };
      void instance.raft.whileLeader(check);
    }
    await service.runTo(230);
    expect(service.starts.map(({ instance }) => instance === broken)).toEqual([true, false, false, false]);
  });
});

test.each([
  ['three schedules that each fail once', ['fail', 'fail', 'fail'], 11, 1],
  ['a success between such failures', ['fail', 'fail', 'ok', 'fail'], 19, 0],
  ['one failing schedule beside a healthy one', ['fail', 'ok'], 60, 1],
  ['many failing schedules', ['fail', 'fail', 'fail', 'fail'], 60, 1],
  ['many failing schedules beside a healthy one', ['fail', 'fail', 'fail', 'ok'], 60, 1],
])('%s: %j causes, by %d s, %d warnings', async (_, jobs, seconds, count) => {
  const service = await elected('replicas');
  for (const [at, job] of jobs.entries())
    service.add({ name: `job ${at}`, maxAttempts: 1 }, (_, instance) =>
      instance.work(100 * at).then(() => job === 'fail' && fail()),
    );
  await service.runTo(seconds);
  expect(service.messages(CODE)).toHaveLength(count);
});

test('a schedule that always fails does not hide the streak of another one', async () => {
  const service = await elected('replicas');
  service.add({ name: 'buggy', maxAttempts: 1 }, fail);
  service.add({ maxAttempts: 1 }, () => service.world.now > 45_000 && fail());
  const countAt = (seconds: number) => service.runTo(seconds).then(() => service.messages(CODE).length);
  expect([await countAt(45), await countAt(75), await countAt(200)]).toEqual([1, 2, 2]);
});

test('timeouts count as failures', async () => {
  const service = await elected('replicas');
  service.add({ maxAttempts: 1, timeoutMs: 500 }, untilAborted);
  await service.runTo(31);
  expect(service.messages(CODE)).toHaveLength(1);
});

test('failed attempts whose retry succeeds do not count', async () => {
  const service = await elected('replicas');
  service.add({}, ({ attempt }) => attempt < 3 && fail());
  await service.runTo(60);
  expect([service.messages('JOB_FAILED').length, service.messages(CODE)]).toEqual([10, []]);
});

test('interrupted runs do not count', async () => {
  const service = await elected('replicas');
  for (const name of ['a', 'b', 'c']) service.add({ name, maxAttempts: 1, runLeaseMs: 0 }, untilAborted);
  await service.runTo(11);
  await service.stop(service.leader);
  expect([service.messages('JOB_FAILED').length, service.messages(CODE)]).toEqual([3, []]);
});

describe.each(sweepOr<readonly Kind[]>(KINDS, ['replicas']))(
  'while the record of %s is unavailable,',
  (kind) => {
    test.each([0, 8_000])(
      "a retry's error is reported before stop() resolves (runLeaseMs: %s)",
      async (runLeaseMs) => {
        const service = await elected(kind, { usesRecord: true });
        const { leader } = service;
        service.add({ retryDelaysMs: [0], runLeaseMs }, ({ attempt }) => {
          if (attempt === 2) Object.assign(leader.record!, { read: hang, swap: hang });
          throw new Error(`failure ${attempt}`);
        });
        await service.runTo(10.1);
        await service.stop(leader);
        expect(
          service.problems.filter(
            ({ instance, message }) => instance === leader && message.includes('failure 2'),
          ),
        ).toHaveLength(1);
      },
    );

    test('a run that has not started is not said to be repeated', async () => {
      const service = await elected(kind, { usesRecord: true });
      service.add({ maxAttempts: 1 });
      await service.runTo(19.5);
      const heals = service.instances.map(({ ip }) => service.network.isolate(ip));
      for (const instance of service.instances) instance.isDisconnected = true;
      await service.runTo(24);
      for (const instance of service.instances) instance.isDisconnected = false;
      for (const heal of heals) heal();
      await service.runTo(29);
      expect(service.ticks).toEqual([10, 20]);
      expect(service.messages('SCHEDULE_STATE_FAILED').join()).toMatch(/^(?!.*repeated).*cannot start a run/);
    });
  },
);
