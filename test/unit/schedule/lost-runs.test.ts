import { RaftHost } from 'raftbeat/host';
import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections, gate } from '../../support/promises.js';
import { fail, hang, iso, START } from '../../support/schedules/schedule-cluster.js';
import { FAILOVER_MS, type Instance, type Job, KINDS, Service } from '../../support/schedules/service.js';

forbidUnhandledRejections();

/** This schedule is due at 40, 100 and 160 seconds of virtual time. */
const EVERY_MINUTE = { cron: '* * * * *' };
const fault = (state: string, text: string) => [
  { state, schedule: expect.stringContaining('report'), message: expect.stringContaining(text) },
];

describe.each(KINDS)('on %s,', (kind) => {
  async function elected(options = {}): Promise<Service> {
    const service = new Service(kind, options);
    await service.runTo(5);
    return service;
  }

  describe('a new schedule', () => {
    test('is reported as overdue by the followers while the leader lacks it, and catches up after a handover', async () => {
      const service = await elected();
      const { leader, followers } = service;
      service.add({ catchUp: 2 }, undefined, followers);
      await service.runTo(10 + FAILOVER_MS / 1_000);
      expect(service.codes).toEqual([]);
      await service.runTo(35);
      expect(service.codes).toEqual(['SCHEDULE_OVERDUE', 'SCHEDULE_OVERDUE']);
      expect(followers[0].faults).toMatchObject(
        fault('retrying', `${iso(10)}; the leader lacks this schedule`),
      );
      expect(followers[0].status.nextRunAtMs).toBe(START + 10_000);
      await service.stop(leader);
      await service.runTo(39);
      expect(service.ticks).toEqual([20, 30]);
      for (const { faults } of followers)
        expect(faults).toMatchObject(fault('failed', `skipped the run for ${iso(10)}`));
      await service.runTo(42);
      expect(followers.flatMap(({ faults }) => faults)).toEqual([]);
    });

    test('reports its first run as skipped if the leader registers the schedule after that run was due', async () => {
      const service = await elected();
      const { leader, followers } = service;
      service.add(EVERY_MINUTE, undefined, [followers[0]]);
      await service.runTo(41);
      service.add(EVERY_MINUTE, undefined, [leader]);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(`run for ${iso(40)};`)]);
      expect(followers[0].faults).toMatchObject(fault('failed', iso(40)));
      await service.runTo(102);
      expect([service.ticks, followers[0].faults]).toEqual([[100], []]);
    });

    test('reports nothing while there is no leader, and sets no timer on a stopped node', async () => {
      const service = await elected();
      const { leader, followers } = service.add();
      await service.finish(followers[1].process.stop());
      void followers[1].add({ record: undefined }).catch(() => {});
      await service.runTo(6);
      expect(followers[1].clock.timers).toBe(0);
      service.kill(leader);
      await service.runTo(30);
      expect(service.codes).toEqual([]);
    });
  });

  test.each([
    ['7,9 * * * * *', [expect.stringContaining(`run for ${iso(47)};`)]],
    ['9,13 * * * * *', []],
  ])(
    'changing the expression to %s reports an added run as skipped only if it precedes the last run',
    async (cron, expected) => {
      const service = await elected();
      const { leader, followers } = service;
      void leader.add({ cron: '9 * * * * *' });
      service.add({ cron, catchUp: 10 }, undefined, followers);
      await service.runTo(50.5);
      await service.stop(leader);
      await service.runTo(52.9);
      expect(service.ticks).toEqual([49]);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([...expected, ...expected]);
      for (const { faults } of followers) expect(faults).toHaveLength(expected.length);
      await service.runTo(115);
      expect(followers.flatMap(({ faults }) => faults)).toEqual([]);
    },
  );

  test('changing the expression during a pause reports the runs that were missed during the pause', async () => {
    const service = await elected();
    const { leader } = service;
    const cancel = new AbortController();
    void leader.add({ ...EVERY_MINUTE, signal: cancel.signal });
    await service.runTo(20);
    await service.finish(leader.control.pause());
    await service.runTo(50);
    cancel.abort();
    void leader.add({ cron: '0 0 1 1 *' });
    await service.runTo(55);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([expect.stringContaining(iso(40))]);
    expect(leader.faults).toEqual([]);
  });

  test('a schedule can be registered again, but only once, while its node or group is still stopping', async () => {
    const service = await elected();
    const { leader } = service;
    const { process } = leader;
    void leader.add();
    await service.runTo(11);
    if (process instanceof RaftHost) {
      void process.group('jobs').leave();
      process.group('jobs');
    } else {
      void process.stop();
      void process.start();
    }
    void leader.add();
    await expect(leader.add()).rejects.toMatchObject({ code: 'BAD_OPTION' });
    await service.runTo(15);
    for (const other of service.instances) if (other !== leader) void other.add();
    await service.runTo(41);
    expect(service.ticks.at(-1)).toBe(40);
  });

  test('changing the expression after an outage reports the missed runs of the old expression', async () => {
    const service = await elected();
    service.add();
    await service.runTo(11);
    for (const instance of service.instances) service.kill(instance);
    await service.runTo(31);
    for (const ip of ['a:1', 'b:1', 'c:1']) void service.launch(ip).add(EVERY_MINUTE);
    await service.runTo(39);
    expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
      expect.stringContaining(`${iso(20)} through ${iso(30)}`),
    ]);
  });

  describe('a run that fails', () => {
    test('is a health fault on every node until a later run succeeds, even after a failover', async () => {
      const service = await elected();
      service.add(EVERY_MINUTE, ({ scheduledAt }) => scheduledAt.getTime() === START + 40_000 && fail());
      await service.runTo(42);
      expect(service.leader.faults).toEqual([]);
      await service.runTo(50);
      await service.stop(service.leader);
      await service.runTo(99);
      for (const { faults } of service.instances)
        expect(faults).toMatchObject(fault('failed', `gave up on the run for ${iso(40)}`));
      expect(service.codes).toEqual(Array(3).fill('JOB_FAILED'));
      await service.runTo(102);
      expect(service.instances.flatMap(({ faults }) => faults)).toEqual([]);
    });
  });

  describe('an attempt that does not end', () => {
    test('is listed as hung after its timeout, and causes a warning every minute', async () => {
      const service = await elected();
      const stuck = gate();
      service.add({ ...EVERY_MINUTE, timeoutMs: 500 }, () => service.starts.length === 1 && stuck.shut);
      await service.runTo(41);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('once the job has returned')]);
      expect(service.leader.faults).toEqual([]);
      await service.runTo(42);
      expect(service.leader.faults).toMatchObject(fault('hung', iso(40)));
      await service.runTo(110);
      expect(service.messages('JOB_NOT_RUNNING')).toHaveLength(2);
      stuck.open();
      await service.runTo(112);
      expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([[40, 40, 100], []]);
    });

    test.each(['resigns', 'aborts the schedule'])(
      'remains a health fault and keeps causing warnings after its node %s',
      async (how) => {
        const service = await elected();
        const { leader } = service;
        const cancel = new AbortController();
        service.add(
          { ...EVERY_MINUTE, signal: cancel.signal },
          (_, instance) => instance === leader && hang(),
        );
        await service.runTo(41);
        if (how === 'resigns') await service.finish<unknown>(leader.raft.resign());
        else cancel.abort();
        await service.runTo(170);
        expect(leader.faults).toMatchObject(fault('hung', 'has not ended'));
        expect(service.messages('JOB_NOT_RUNNING')).toEqual(Array(3).fill(expect.stringContaining(iso(40))));
      },
    );

    test('is reported by the leader once the next run is overdue, even without a timeout', async () => {
      const service = await elected();
      service.add({}, hang);
      await service.runTo(24);
      expect(service.codes).toEqual([]);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([
        expect.stringContaining(`${iso(20)}; the previous run has not ended`),
      ]);
      expect(service.leader.faults).toMatchObject(fault('retrying', iso(20)));
    });

    test('is reported by a follower after a failover to a leader that lacks the schedule', async () => {
      const service = await elected();
      const { leader } = service;
      void leader.add(EVERY_MINUTE, hang);
      await service.runTo(41);
      service.kill(leader);
      await service.runTo(45);
      void service.followers[0].add(EVERY_MINUTE);
      await service.runTo(60);
      expect(service.messages('SCHEDULE_OVERDUE')).toEqual([expect.stringContaining(iso(40))]);
    });
  });

  describe('during a rolling deploy,', () => {
    /** Replaces the leader `count` times, four seconds apart, during a run of ten seconds. */
    async function deploy(count: number, options = {}, obeysSignal = true, serviceOptions = {}) {
      const service = await elected(serviceOptions);
      const job: Job = ({ signal }, instance) => instance.work(10_000, obeysSignal ? signal : undefined);
      service.add({ ...EVERY_MINUTE, ...options }, job);
      await service.runTo(41);
      for (let step = 0; step < count; step++) {
        const { leader } = service;
        await service.stop(leader);
        void service.launch(leader.ip).add({ ...EVERY_MINUTE, ...options }, job);
        await service.runTo(45 + 4 * step);
      }
      await service.world.advance(12_000);
      const attempts = service.starts
        .filter((_, at) => service.ticks[at] === 40)
        .map(({ attempt }) => attempt);
      return { service, attempts };
    }

    test.each([true, false])(
      'handovers use up no attempts (the job obeys its signal: %s)',
      async (obeysSignal) => {
        const { service, attempts } = await deploy(5, {}, obeysSignal);
        expect(attempts).toEqual([1, 2, 3, 4, 5, 6]);
        expect(service.leader.status.lastRun).toEqual({
          scheduledAtMs: START + 40_000,
          attempt: 6,
          result: 'succeeded',
          startedAtMs: expect.any(Number),
          finishedAtMs: expect.any(Number),
          retryAtMs: null,
        });
      },
    );

    test.each([0, 1])('handovers use up no attempts with handoverMs %d', async (handoverMs) => {
      expect((await deploy(5, {}, true, { handoverMs })).attempts).toEqual([1, 2, 3, 4, 5, 6]);
    });

    test('a lost lease is not a handover, and uses up an attempt', async () => {
      const service = await elected();
      service.add(EVERY_MINUTE, ({ signal }, instance) => instance.work(30_000, signal));
      await service.runTo(41);
      const { leader } = service;
      leader.clock.stall();
      await service.runTo(42.1);
      leader.clock.resume();
      await service.runTo(48);
      const messages = service.messages('SCHEDULE_INTERRUPTED');
      expect(new Set(messages.map((message) => /attempt \d of \d/.exec(message)?.[0]))).toEqual(
        new Set(['attempt 1 of 3']),
      );
    });

    test('handovers count toward an explicit maxAttempts', async () => {
      const { service, attempts } = await deploy(5, { maxAttempts: 3 });
      expect(attempts).toEqual([1, 2, 3]);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringContaining('gave up')]);
    });

    test('handovers use up attempts once the next run is due', async () => {
      const { service, attempts } = await deploy(17);
      expect(attempts).toHaveLength(16);
      expect(service.messages('JOB_FAILED')).toEqual([
        expect.stringContaining(`gave up on the run for ${iso(40)}`),
      ]);
      expect(service.ticks).toContain(100);
    });

    test('crashes use up attempts', async () => {
      const service = await elected();
      service.add(EVERY_MINUTE, hang);
      for (const seconds of [41, 49, 57]) {
        await service.runTo(seconds);
        const { leader } = service;
        service.kill(leader);
        void service.launch(leader.ip).add(EVERY_MINUTE, hang);
      }
      await service.runTo(70);
      expect([service.ticks, service.messages('JOB_FAILED').length]).toEqual([[40, 40, 40], 1]);
    });
  });

  describe('deleting the state', () => {
    test('neither repeats nor loses a run while the leader stays up', async () => {
      const service = await elected();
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

    test('reports a run that was waiting for a retry as skipped', async () => {
      const service = await elected();
      service.add(EVERY_MINUTE, (_, instance) => instance.work(3_000).then(fail));
      await service.runTo(43.5);
      await service.finish(service.leader.control.deleteState());
      await service.runTo(60);
      expect(service.messages('SCHEDULE_SKIPPED')).toEqual([
        expect.stringContaining(`run for ${iso(40)}; its state`),
      ]);
      expect([service.ticks, service.leader.faults.length]).toEqual([[40], 1]);
    });

    test('of an aborted schedule reports its last run as lost if that run then fails', async () => {
      const service = await elected();
      const cancel = new AbortController();
      service.add({ ...EVERY_MINUTE, signal: cancel.signal }, (_, instance) =>
        instance.work(3_000).then(fail),
      );
      await service.runTo(41);
      const { control } = service.leader;
      cancel.abort();
      await service.finish(control.deleteState());
      await service.runTo(50);
      expect(service.messages('JOB_FAILED')).toEqual([expect.stringMatching(/gave up.*state was deleted/)]);
    });

    test.each(['stop', 'kill'] as const)(
      'during a run still lets a restarted node retry the run after a %s of the leader',
      async (end) => {
        const service = await elected();
        const job: Job = ({ signal }, instance) => instance.work(12_000, signal);
        service.add(EVERY_MINUTE, job);
        await service.runTo(41);
        await service.eraseState();
        for (const follower of service.followers) await replace(service, follower, EVERY_MINUTE, job);
        await service[end](service.leader);
        await service.runTo(70);
        expect(service.ticks).toEqual([40, 40]);
        expect(service.leader.status.lastRun).toMatchObject({ attempt: 2, result: 'succeeded' });
      },
    );

    test('ends a pause and catches up as resume does, even if every process has restarted since', async () => {
      const service = await elected();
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
    });

    test('repeats nothing if the leader then dies before the followers have seen its last run', async () => {
      const service = await elected();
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

describe.each(['groups', 'replicas'] as const)('on %s with a record,', (kind) => {
  test('a schedule registered during a database outage catches up from the time of its registration', async () => {
    const service = new Service(kind);
    service.isRecordDown = true;
    await service.add({ catchUp: 9 }).runTo(35);
    expect(service.leader.faults).toMatchObject(fault('retrying', 'ECONNREFUSED'));
    service.isRecordDown = false;
    await service.runTo(42);
    expect([service.ticks, service.instances.flatMap(({ faults }) => faults)]).toEqual([
      [10, 20, 30, 40],
      [],
    ]);
  });

  test('restoring the record from a backup repeats nothing', async () => {
    const service = new Service(kind).add({ catchUp: 9 });
    await service.runTo(10.003);
    const backup = service.record.value;
    await service.runTo(31);
    service.record.value = backup;
    await service.runTo(41);
    expect([service.ticks, service.codes]).toEqual([[10, 20, 30, 40], []]);
  });

  test.each([0, 3_000])(
    'a service reports the runs that it loses to another service using the same record (a run takes %i ms)',
    async (ms) => {
      const billing = new Service(kind);
      const shipping = new Service(kind, { seed: 2, world: billing.world, record: billing.record });
      for (const service of [billing, shipping]) service.add({}, (_, instance) => instance.work(ms));
      await billing.runTo(39);
      const reporter = [billing, shipping].find(({ codes }) => codes.includes('SCHEDULE_CONFLICT'));
      expect(reporter?.messages('SCHEDULE_CONFLICT').at(-1)).toContain('give each service its own record');
      expect([billing, shipping].flatMap(({ leader }) => leader.faults)).not.toEqual([]);
    },
  );
});
