// A mailer with `retry` fails on every instance, and a poller beside it breaks on some.
import type { LeaderContext } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { type Instance, type Kind, Service } from '../../support/schedules/service.ts';
import { sweep, sweepOr } from '../../support/sweeps.ts';

const SEVERAL =
  /Several jobs are failing here.*restart or stop this instance\. .*examples\/recipes\/roles\.ts$/;

class Trial {
  readonly service: Service;
  /** The instances on which the poller throws. */
  readonly broken = new Set<Instance>();
  /** The instances on which the mailer works. */
  readonly mailing = new Set<Instance>();
  readonly leaders: Instance[] = [];
  #polls = 0;

  constructor(kind: Kind, size: number, seed: number) {
    this.service = new Service(kind, { seed });
    for (const instance of this.service.instances.slice(size)) this.service.kill(instance);
  }

  /** Returns once the mailer has failed everywhere, and the last leader has led for longer than a good run. */
  static async start(kind: Kind, size = 3, seed = 1, hasPoller = true): Promise<Trial> {
    const trial = new Trial(kind, size, seed);
    for (const instance of trial.service.instances) trial.register(instance, hasPoller);
    await trial.pass(35);
    return trial;
  }

  register(instance: Instance, hasPoller = true): void {
    const pause = ({ signal }: LeaderContext): Promise<void> => instance.work(L, AbortSignal.any([signal]));
    const poller = async (context: LeaderContext): Promise<never> => {
      for (; !this.broken.has(instance); await pause(context)) this.#polls++;
      throw new Error('the pool is closed');
    };
    const mailer = async (context: LeaderContext): Promise<never> => {
      await instance.work(L / 25);
      while (this.mailing.has(instance) && !context.signal.aborted) await pause(context);
      throw new Error('the key has expired');
    };
    const { raft } = instance;
    (raft as Instance['process'] & { on(name: 'makeLeader', run: () => void): unknown }).on(
      'makeLeader',
      () => {
        if (raft.isLeader()) this.leaders.push(instance);
      },
    );
    for (const job of hasPoller ? [poller, mailer] : [mailer]) void raft.whileLeader(job);
  }

  pass(timeouts: number): Promise<void> {
    return this.service.world.advance(timeouts * L);
  }

  /** Repairs the mailer on `instance`, waits until it is retried there, and lets it run. */
  async mailFor(instance: Instance, timeouts: number): Promise<void> {
    this.mailing.add(instance);
    await this.service.world.until(() => instance.raft.isLeader() && instance.faults.length === 0, 25 * L);
    await this.pass(timeouts);
  }

  /** Lets leadership settle, and returns whether the poller then runs. */
  async isPolling(timeouts = 30): Promise<boolean> {
    await this.pass(timeouts);
    this.#polls = 0;
    await this.pass(5);
    return this.#polls >= 4;
  }

  lastReport(job: string): string | undefined {
    return this.service.messages('JOB_FAILED').findLast((message) => message.includes(`"${job}"`));
  }

  get turn(): string | undefined {
    return JSON.parse((this.service.lease as unknown as { value: string }).value).turn;
  }
}

describe('on replicas, a poller that breaks on the leader beside a failing mailer', () => {
  test.each(sweep([2, 3].flatMap((size) => [1, 2, 3].map((seed) => [size, seed] as const))))(
    'moves to another replica, and stays there (replicas: %i, seed: %i)',
    async (size, seed) => {
      const trial = await Trial.start('replicas', size, seed);
      trial.broken.add(trial.service.leader);
      trial.leaders.length = 0;
      expect(await trial.isPolling()).toBe(true);
      expect(trial.leaders).toHaveLength(size - 1);
      expect(trial.lastReport('mailer')).toMatch(/has failed on every instance.*resign\(\)/);
    },
  );

  test('returns to that leader if it is broken on the other replica too', async () => {
    const trial = await Trial.start('replicas', 2);
    const { leader, followers } = trial.service;
    trial.broken.add(leader).add(followers[0]);
    await trial.service.world.until(() => followers[0].raft.isLeader(), 30 * L);
    trial.broken.delete(leader);
    expect(await trial.isPolling()).toBe(true);
  });
});

describe('a replica with a failing job', () => {
  test.each([
    ['no other job', false, false],
    ['a second failing job', true, true],
    ['a working job', true, false],
  ])('hands back to a failing leader that has resigned, if it has %s', async (_, hasPoller, isBroken) => {
    const trial = await Trial.start('replicas', 2, 1, hasPoller);
    if (isBroken) {
      for (const instance of trial.service.instances) trial.broken.add(instance);
      await trial.pass(60);
    }
    const { leader, followers } = trial.service;
    trial.leaders.length = 0;
    void leader.raft.resign();
    await trial.pass(30);
    expect(trial.leaders).toEqual([followers[0], leader]);
  });

  test('hands back to a leader with two failing jobs, if it has no other job', async () => {
    const trial = await Trial.start('replicas', 2, 1, false);
    const { leader, followers } = trial.service;
    trial.leaders.length = 0;
    void leader.raft.whileLeader(() => Promise.reject(new Error('the pool is closed')));
    await trial.pass(30);
    expect(trial.leaders).toEqual([followers[0], leader]);
  });

  test('hands back to a leader on which that job had recovered, and has then failed once', async () => {
    const trial = await Trial.start('replicas', 2);
    const { leader, followers, world } = trial.service;
    trial.mailing.add(leader);
    await trial.pass(45);
    trial.mailing.delete(leader);
    trial.leaders.length = 0;
    await world.until(() => !leader.raft.isLeader(), 30 * L);
    trial.mailing.add(leader);
    await trial.pass(10);
    expect(trial.leaders).toEqual([followers[0], leader]);
  });

  test.each(['resigns', 'has an error in its other job'])(
    'hands back to a leader on which that job has only just recovered, and which then %s',
    async (trigger) => {
      const trial = await Trial.start('replicas', 2);
      const { leader, followers, world } = trial.service;
      await trial.mailFor(leader, 4);
      trial.leaders.length = 0;
      if (trigger === 'resigns') void leader.raft.resign();
      else trial.broken.add(leader);
      await world.until(() => !leader.raft.isLeader(), 2 * L);
      trial.broken.clear();
      await trial.pass(30);
      expect(trial.leaders).toEqual([followers[0], leader]);
    },
  );

  test('hands back to a leader whose two jobs each throw once, a few minutes apart', async () => {
    const trial = await Trial.start('replicas', 2);
    const { leader, followers, world } = trial.service;
    await trial.mailFor(leader, 60);
    trial.mailing.clear();
    await world.until(() => !leader.raft.isLeader(), 2 * L);
    await trial.mailFor(leader, 30);
    trial.leaders.length = 0;
    trial.broken.add(leader);
    await world.until(() => !leader.raft.isLeader(), 2 * L);
    trial.broken.clear();
    await trial.pass(30);
    expect(trial.leaders).toEqual([followers[0], leader]);
  });

  test.each([
    ['twice as long as its last attempt', 4.5, 10],
    ['as long as its last backoff', 14.5, 20],
    ['two timeouts, if it had failed after a long run', 30, 2],
  ])('offers its turn until that job has run for %s', async (_, failsAfter, offeredFor) => {
    const trial = await Trial.start('replicas', 1);
    const { leader } = trial.service;
    await trial.mailFor(leader, failsAfter);
    trial.mailing.clear();
    await trial.pass(1.5);
    await trial.mailFor(leader, offeredFor - 1);
    expect(trial.turn).toBe('offered');
    await trial.pass(2);
    expect(trial.turn).toBeUndefined();
  });

  test('does not count a job that has returned as a second failing job', async () => {
    const trial = await Trial.start('replicas', 2, 1, false);
    void trial.service.leader.raft.whileLeader(() => {});
    await trial.pass(25);
    expect(trial.lastReport('mailer')).toMatch(/has failed on every instance.*resign\(\)/);
  });

  test('stops offering its turn once that job runs again, and reports a second job as the only one', async () => {
    const trial = await Trial.start('replicas', 1);
    const { leader } = trial.service;
    await trial.mailFor(leader, 1);
    expect(trial.turn).toBe('offered');
    await trial.pass(2);
    expect(trial.turn).toBeUndefined();
    trial.broken.add(leader);
    await trial.pass(20);
    expect(trial.lastReport('poller')).toMatch(/has failed on every instance.*resign\(\)/);
  });
});

const LIMITS = [
  ['nodes', 1],
  ['replicas', 2],
  ['groups', 1],
] as const;

describe.each(sweep(LIMITS))(
  'on %s, a poller that is broken on %i of three beside a failing mailer',
  (kind, count) => {
    test.each(sweepOr(['restart', 'stop'], ['restart']))(
      'is reported without resign(), and runs again if you %s each leader that reports it',
      async (remedy) => {
        const trial = await Trial.start(kind);
        const { service, broken } = trial;
        for (const instance of [service.leader, ...service.followers].slice(0, count)) broken.add(instance);
        expect(await trial.isPolling(80)).toBe(false);
        expect(trial.lastReport('poller')).toMatch(SEVERAL);
        expect(trial.lastReport('poller')).not.toMatch(/resign|has failed on every/);
        let isPolling = false;
        for (let round = 0; round < count && !isPolling; round++) {
          const { leader } = service;
          await service.stop(leader);
          if (remedy === 'restart') trial.register(service.launch(leader.ip));
          isPolling = await trial.isPolling(80);
        }
        expect(isPolling).toBe(true);
      },
    );
  },
);

test('after a job has failed on each node in turn, leadership returns to the first and stays', async () => {
  const { leaders } = await Trial.start('nodes', 3, 1, false);
  expect(new Set(leaders).size).toBe(3);
  expect(leaders.map((instance) => leaders.indexOf(instance))).toEqual([0, 1, 2, 0]);
});
