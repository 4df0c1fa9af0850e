import { AsyncLocalStorage } from 'node:async_hooks';
import { type LeaderContext, outsideJob, RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { L } from '../constants.ts';
import { gate, outcome, settle } from '../promises.ts';
import { RUNS_ALL, sweepOr } from '../sweeps.ts';
import {
  type CreateCluster,
  giveJobs,
  HANDOVER_MS,
  type JobCluster,
  type JobMember,
  sleeper,
  untilAborted,
} from './clusters.ts';

const failure = new Error('the database is down');
const fail = (): Promise<never> => Promise.reject(failure);
const ignore = (): void => {};

/** Starts the cluster, waits for a leader, and records the warnings about jobs. */
export async function startCluster({ world, members }: JobCluster) {
  const warnings: string[] = [];
  for (const { raft, service } of members) {
    raft.on('error', ignore);
    service.on('warning', ({ code }) => void (code.includes('JOB') && warnings.push(code)));
    void service.start();
  }
  const until = async (holds: () => boolean, ms = 5 * L): Promise<void> =>
    expect(await world.until(holds, ms), `within ${ms} ms: ${holds}`).toBe(true);
  const currentLeader = () => members.find(({ raft }) => raft.isLeader());
  await until(() => currentLeader() !== undefined);
  await world.advance(L / 2);
  const leader = currentLeader() as JobMember;
  const others = members.filter((member) => member !== leader) as [JobMember, ...JobMember[]];
  const untilFailover = (ms?: number) => until(() => others.some(({ raft }) => raft.isLeader()), ms);
  const sleep = sleeper(world);
  /** Registers a job on the leader. The job ends `ms` after its signal is aborted. */
  const slowJob = (ms: number, begin: (context: LeaderContext) => unknown = ignore) => {
    const job = { hasEnded: false };
    void leader.raft.whileLeader(async (context) => {
      await begin(context);
      await untilAborted(context);
      await sleep(ms);
      job.hasEnded = true;
    });
    return job;
  };
  return { world, members, leader, others, warnings, until, untilFailover, sleep, slowJob };
}

/** Like `startCluster`, but the followers have a job, so that they take over promptly, and keep leadership. */
export async function startWorkers(cluster: JobCluster): ReturnType<typeof startCluster> {
  const started = await startCluster(cluster);
  giveJobs(started.others.map(({ raft }) => raft));
  await started.world.advance(L / 2);
  return started;
}

const faultsOf = ({ service }: JobMember) => service.metrics().health.jobFaults.map(({ state }) => state);

const HANDOVERS = [
  ['resign()', ({ raft }: JobMember) => raft.resign().catch(ignore)],
  ['stop()', ({ service }: JobMember) => service.stop()],
] as const;

/** Defines the tests that every implementation of `whileLeader` must pass. */
export function jobSuite(name: string, create: CreateCluster): void {
  describe.each(HANDOVERS)(`${name}: %s`, (_, handOver) => {
    test('waits for all running jobs', async () => {
      const { leader, slowJob, untilFailover, warnings } = await startCluster(create(3));
      const jobs = [slowJob(1), slowJob(2 * L), slowJob(L)];
      await settle();
      void handOver(leader);
      expect(leader.raft.isLeader()).toBe(false);
      await untilFailover();
      expect([jobs.map(({ hasEnded }) => hasEnded), warnings]).toEqual([[true, true, true], []]);
    });

    test('is shown in health as a handover, with the jobs that it waits for', async () => {
      const { world, leader, sleep, untilFailover } = await startCluster(create(3));
      for (const [at, name] of ['a', 'b', 'c', 'd'].entries())
        void leader.raft.whileLeader(
          (context) => untilAborted(context).then(() => sleep(at === 0 ? 2 * L : L)),
          { name },
        );
      await settle();
      const health = () => leader.service.metrics().health;
      expect(health().text).not.toContain('handing over');
      void handOver(leader);
      await world.advance(L / 2);
      expect(health().text).toMatch(
        /is handing over leadership.*waiting for .*"a".*"b".*"c"[^"]* and 1 more,/,
      );
      expect(health().text).not.toMatch(/no leader|election/);
      // A host counts a group as led for as long as it holds the lease.
      expect(health().ok).toBe(name === 'RaftGroup');
      await world.advance(L);
      expect(health().text).toMatch(
        `for the whileLeader job "a"${name === 'RaftGroup' ? ' in group g0' : ''}, for at most 3000 ms`,
      );
      await untilFailover();
      expect(health().text).not.toContain('handing over');
    });

    test("waits for a job even when called from a listener for that job's event", async () => {
      const { leader, slowJob, untilFailover } = await startCluster(create(3));
      leader.raft.on('error', () => void handOver(leader));
      const job = slowJob(L, () => leader.raft.emit('error', new RaftError('JOB_FAILED', 'a step failed')));
      await untilFailover();
      expect(job.hasEnded).toBe(true);
    });

    test('when a job calls this method during shutdown, the node still waits for the other jobs', async () => {
      const { leader, slowJob, untilFailover, warnings } = await startWorkers(create(3));
      const callsBack = (context: LeaderContext) => untilAborted(context).then(() => handOver(leader));
      void leader.raft.whileLeader(callsBack);
      void leader.raft.whileLeader(callsBack);
      const other = slowJob(L);
      await settle();
      void leader.service.stop();
      await untilFailover(1.6 * L);
      expect([other.hasEnded, warnings]).toEqual([true, []]);
    });

    test('if a job calls it and then keeps running, the node emits a warning', async () => {
      const { world, leader, slowJob, untilFailover, warnings } = await startCluster(create(3));
      const job = slowJob(2 * L, () => void settle().then(() => handOver(leader)));
      await untilFailover();
      await world.advance(L / 10);
      expect([job.hasEnded, warnings]).toEqual([false, ['JOB_NOT_AWAITED']]);
    });

    test('waits even for the job that called it, if the call is made inside outsideJob()', async () => {
      const { leader, slowJob, untilFailover, warnings } = await startWorkers(create(3));
      const job = slowJob(2 * L, () => void settle().then(() => outsideJob(() => handOver(leader))));
      await untilFailover();
      expect([job.hasEnded, warnings]).toEqual([true, []]);
    });

    test('does not warn when called as the last step of a job', async () => {
      const { world, leader, untilFailover, warnings } = await startCluster(create(3));
      void leader.raft.whileLeader(() => handOver(leader));
      await untilFailover(0.6 * L);
      await world.advance(L);
      expect(warnings).toEqual([]);
    });

    test('when called from a nested job, does not wait for the outer job', async () => {
      const { leader, untilFailover } = await startCluster(create(3));
      void leader.raft.whileLeader(({ signal }) =>
        leader.raft.whileLeader(() => handOver(leader), { signal }),
      );
      await untilFailover(0.6 * L);
    });

    test('if stop() is called while the handover is waiting for a slow job, the handover deadline does not change', async () => {
      const { world, leader, slowJob, untilFailover, warnings } = await startWorkers(create(3));
      slowJob(100 * L);
      await settle();
      void handOver(leader);
      await world.advance(HANDOVER_MS - 1);
      const stopped = leader.service.stop();
      expect(warnings).toEqual([]);
      await untilFailover(0.6 * L);
      await world.advance(L / 2);
      expect([await outcome(stopped), warnings]).toEqual(['resolved', ['SLOW_JOB']]);
    });

    test('does not let a newly registered job start after the handover has begun', async () => {
      const { leader, untilFailover } = await startCluster(create(3));
      let hasStarted = false;
      void leader.raft.whileLeader(() => (hasStarted = true));
      void handOver(leader);
      await untilFailover();
      expect(hasStarted).toBe(false);
    });
  });

  describe(`${name}: async context`, () => {
    test('a job inherits the async context of the whileLeader() call, but event listeners inherit none', async () => {
      const { leader, others, untilFailover } = await startCluster(create(2));
      const storage = new AsyncLocalStorage<string>();
      const seen: Record<string, string | undefined> = {};
      const note = (where: string) => (): void => {
        seen[where] = storage.getStore();
      };
      leader.raft.on('leaderLost', note('leaderLost'));
      void leader.raft.whileLeader(({ signal }) => signal.addEventListener('abort', note('abort')));
      void storage.run('registration', () => others[0].raft.whileLeader(note('job')));
      await settle();
      void storage.run('request', () => leader.raft.resign());
      await untilFailover();
      storage.disable();
      expect(seen).toStrictEqual({ abort: undefined, leaderLost: undefined, job: 'registration' });
    });
  });

  describe(`${name}: a leader`, () => {
    test('waits for a hung job from an earlier term to end before starting that job again', async () => {
      const { world, leader, others, until, untilFailover, warnings } = await startWorkers(create(2));
      const hang = gate();
      let runs = 0;
      void leader.raft.whileLeader(() => (runs++ === 0 ? hang.shut : undefined));
      await settle();
      void leader.raft.resign();
      await untilFailover();
      await world.advance(L);
      expect(faultsOf(leader)).toEqual(['hung']);
      expect(warnings.splice(1)).toEqual(['JOB_NOT_RUNNING']);
      void others[0].raft.resign();
      await until(() => leader.raft.isLeader());
      // The new leader waits for `handoverMs` before it warns, in case the job is about to end.
      await world.advance(HANDOVER_MS - 1);
      expect(warnings).toEqual(['SLOW_JOB']);
      await world.advance(L);
      expect([runs, warnings, faultsOf(leader)]).toEqual([1, ['SLOW_JOB', 'JOB_NOT_RUNNING'], ['hung']]);
      await world.advance(60_000 + L);
      expect(warnings).toEqual(['SLOW_JOB', 'JOB_NOT_RUNNING', 'JOB_NOT_RUNNING']);
      expect(leader.service.metrics().health.ok).toBe(true);
      hang.open();
      await settle();
      expect([runs, faultsOf(leader)]).toEqual([2, []]);
    });

    test('by default, outlives an outage that makes its job fail everywhere, and resumes the job', async () => {
      const { world, members, until } = await startCluster(create(3));
      const codes = new Set<string>();
      let [isDown, runs] = [true, 0];
      const calls = members.map(({ raft }) => {
        raft.on('error', ({ code }) => void codes.add(code));
        return raft.whileLeader(() => (isDown ? fail() : runs++));
      });
      await world.advance(8 * L);
      isDown = false;
      await until(() => runs > 0, 20 * L);
      expect(await Promise.all(calls.map(outcome))).toEqual(['pending', 'pending', 'pending']);
      expect([...codes]).toEqual(['JOB_FAILED']);
    });

    test('with retry: false, hands over leadership if its job fails, and does so again if it is later re-elected', async () => {
      const { world, leader, others, until, untilFailover, warnings } = await startWorkers(create(2));
      const ended = leader.raft.whileLeader(fail, { retry: false }).catch((error) => error);
      await untilFailover();
      await world.advance(L);
      expect([await ended, warnings]).toEqual([failure, []]);
      void others[0].raft.resign();
      await until(() => leader.raft.isLeader());
      expect([warnings, faultsOf(leader)]).toEqual([['JOB_NOT_RUNNING'], ['failed']]);
      await untilFailover(3 * L);
      void leader.raft.whileLeader(fail, { retry: false }).catch(ignore);
      expect(faultsOf(leader)).toEqual([]);
    });

    test('after a bound method fails as a job, only registering the same method again clears the failure', async () => {
      const { world, leader } = await startCluster(create(1));
      const service = { isDown: true, send: () => service.isDown && fail(), warm: ignore };
      void leader.raft.whileLeader(service.send.bind(service), { retry: false }).catch(ignore);
      await world.advance(L / 2);
      service.isDown = false;
      void leader.raft.whileLeader(service.warm.bind(service));
      expect(faultsOf(leader)).toEqual(['failed']);
      void leader.raft.whileLeader(service.send.bind(service));
      expect(faultsOf(leader)).toEqual([]);
    });

    test('does not report a finished or cancelled job as failed or hung', async () => {
      const { world, leader, warnings } = await startCluster(create(1));
      const cancel = new AbortController();
      void leader.raft.whileLeader(ignore);
      void leader.raft.whileLeader(() => gate().shut, { signal: cancel.signal });
      await settle();
      cancel.abort();
      await world.advance(2 * HANDOVER_MS);
      expect([leader.raft.isLeader(), warnings, faultsOf(leader)]).toEqual([true, [], []]);
    });

    test('runs a job that was registered in the middle of a restart', async () => {
      const { leader, slowJob, until } = await startCluster(create(1));
      slowJob(L);
      await settle();
      void leader.service.stop();
      void leader.service.start();
      let hasStarted = false;
      void leader.raft.whileLeader(() => (hasStarted = true));
      const elected = leader.raft.waitForLeader();
      await until(() => hasStarted);
      expect(await outcome(elected)).toBe('resolved');
    });
  });

  describe(`${name}: a failing job`, () => {
    test.each([0, 1])(
      'moves between nodes until it reaches the only working node (follower index: %i)',
      async (index) => {
        const { members, others, until } = await startCluster(create(3));
        let works = false;
        for (const member of members)
          void member.raft.whileLeader(member === others[index] ? () => (works = true) : fail);
        await until(() => works, 10 * L);
      },
    );

    test('returns from a broken node to the one on which it failed only once', async () => {
      const { world, leader, others, until } = await startCluster(create(2));
      const error = gate();
      let runs = 0;
      void leader.raft.whileLeader(fail);
      void others[0].raft.whileLeader(() => ++runs === 1 && error.shut.then(fail));
      await world.advance(25 * L);
      error.open();
      await until(() => runs === 2, 10 * L);
    });

    test('reaches the only node on which it works, although another job has failed there', async () => {
      const { world, leader, others, until } = await startCluster(create(3));
      let runs = 0;
      void leader.raft.whileLeader(() => runs++);
      await world.advance(L);
      leader.raft.whileLeader(fail, { retry: false }).catch(ignore);
      await world.advance(3 * L);
      // These failures are so slow that the first node's backoff ends before the second node fails.
      for (const { raft } of others) void raft.whileLeader(() => sleeper(world)(25 * L).then(fail));
      await until(() => runs > 1, 120 * L);
    });

    test('names resign() in its reports once it has failed on every node', async () => {
      const { world, members } = await startCluster(create(2));
      const messages: string[] = [];
      for (const { raft } of members) {
        raft.on('error', ({ message }) => void messages.push(message));
        void raft.whileLeader(fail);
      }
      await world.advance(12 * L);
      const health = members.find(({ raft }) => raft.isLeader())?.service.metrics().health;
      expect(messages[0]).not.toContain('resign');
      for (const message of [messages.at(-1), health?.jobFaults[0]?.message])
        expect(message).toMatch(/leadership stays here.*resign\(\)/);
    });

    // A replica cannot learn of a repaired peer.
    test.runIf(RUNS_ALL && name !== 'Replica')(
      'without retry, reaches a restarted node soon, however old the failure is',
      async () => {
        const { world, members, until } = await startCluster(create(2));
        for (const { raft } of members) raft.whileLeader(fail, { retry: false }).catch(ignore);
        await world.advance(180 * L);
        const { raft, service } = members.find((member) => !member.raft.isLeader()) as JobMember;
        let hasRun = false;
        void service.stop();
        void service.start();
        void raft.whileLeader(() => (hasRun = true));
        await until(() => hasRun, 40 * L);
      },
    );

    test('is reported in the health status until the job is retried', async () => {
      const { leader, until } = await startCluster(create(1));
      const signals: AbortSignal[] = [];
      void leader.raft.whileLeader(({ signal }) => signals.push(signal) === 1 && fail());
      await settle();
      expect(faultsOf(leader)).toEqual(['retrying']);
      await until(() => signals.length === 2);
      expect([signals.map(({ aborted }) => aborted), faultsOf(leader)]).toEqual([[true, false], []]);
    });

    test('does not cause a failover until the job that started it has ended', async () => {
      const { leader, slowJob, untilFailover, warnings } = await startWorkers(create(3));
      const outer = slowJob(L, () => leader.raft.whileLeader(fail, { retry: false }).catch(ignore));
      await untilFailover();
      expect([outer.hasEnded, warnings]).toEqual([true, []]);
    });

    test.each([1, 3])(
      'still lets a second, healthy job run 90 percent of the time (cluster size: %i)',
      async (size) => {
        const { world, members } = await startCluster(create(size));
        let signal = AbortSignal.abort();
        for (const { raft } of members) {
          void raft.whileLeader((context) => (signal = context.signal));
          void raft.whileLeader(fail);
        }
        await world.advance(20 * L);
        let running = 0;
        for (let sample = 0; sample < 100; sample++) {
          await world.advance(0.3 * L);
          if (!signal.aborted) running++;
        }
        expect(running).toBeGreaterThanOrEqual(90);
      },
    );
  });

  // These tests simulate minutes, so `npm test` runs them for only one implementation.
  describe.runIf(RUNS_ALL || name === 'RaftNode')(`${name}: after a job has failed on every node`, () => {
    /**
     * Runs a job until it has failed on every node. Each run fails after `failsAfterMs`. The test can then
     * add a member to the returned set `healthy`, so that the job works on that member.
     */
    async function failEverywhere(failsAfterMs = 0) {
      const cluster = await startCluster(create(3));
      const { world, members, sleep } = cluster;
      const healthy = new Set<JobMember>();
      const seen = { leaderships: 0, worker: null as JobMember | null, breakDown: ignore };
      const register = (member: JobMember): void => {
        void member.raft.whileLeader(() => seen.leaderships++);
        const job = async (context: LeaderContext): Promise<void> => {
          if (!healthy.has(member)) return sleep(failsAfterMs).then(fail);
          seen.worker = member;
          await new Promise<void>((resolve, reject) => {
            seen.breakDown = () => reject(failure);
            void untilAborted(context).then(resolve);
          });
        };
        void member.raft.whileLeader(job);
      };
      members.forEach(register);
      await world.advance(10 * L + 4 * failsAfterMs);
      const leader = members.find(({ raft }) => raft.isLeader()) as JobMember;
      const others = members.filter((member) => member !== leader);
      return { ...cluster, leader, others, healthy, seen, register };
    }

    test.each(sweepOr([0, 25], [25]))(
      'there are no further failovers (job run time: %i election timeouts)',
      async (timeouts) => {
        const { world, leader, seen } = await failEverywhere(timeouts * L);
        await world.advance(sweepOr(220, 70) * L);
        expect([seen.leaderships, leader.raft.isLeader()]).toEqual([4, true]);
      },
    );

    test.each(sweepOr([0, 1], [1]))(
      'the job moves to a node that is fixed and restarted (follower index: %i)',
      async (index) => {
        const { world, others, healthy, seen, register, until } = await failEverywhere();
        const repaired = others[index] as JobMember;
        healthy.add(repaired);
        void repaired.service.stop();
        void repaired.service.start();
        register(repaired);
        await until(() => seen.worker === repaired, 70 * L);
        await world.advance(5 * L);
        expect(repaired.raft.isLeader()).toBe(true);
      },
    );

    test.each(sweepOr([0, 1], [1]))(
      'if the job recovers on the leader and later fails again, the other nodes retry it (follower index: %i)',
      async (index) => {
        const { world, leader, others, healthy, seen, until } = await failEverywhere();
        healthy.add(leader);
        await until(() => seen.worker === leader, 21 * L);
        await world.advance(21 * L);
        healthy.delete(leader);
        healthy.add(others[index] as JobMember);
        seen.breakDown();
        await until(() => seen.worker === others[index], 70 * L);
      },
    );
  });
}
