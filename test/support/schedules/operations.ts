import type { SharedRecord } from 'raftbeat/replicas';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { L } from '../constants.ts';
import { type AimedOutages, expectOneErrorPerResult } from './outages.ts';
import { fail, START } from './schedule-cluster.ts';
import { DEFAULT_RUN_LEASE_MS, FAILOVER_MS, type Instance, type Job, type Kind, Service } from './service.ts';
import { UnconfirmedLosses } from './unconfirmed-losses.ts';

const PERIOD_MS = 12_000;
/**
 * The cron expression in each version of the service. Each expression matches every multiple of `PERIOD_MS`.
 * Null stands for a version without the schedule.
 */
const VERSIONS = ['*/12 * * * * *', '*/12 * * * * *', '*/6 * * * * *', null] as const;
const OPERATIONS = [
  'deploy',
  'deploy',
  'crash',
  'pause',
  'outage',
  'hang',
  'resign',
  'runNow',
  'delete',
] as const;
/**
 * Once failures are no longer injected, the cluster has this long to start a due run or report why the run is
 * late.
 */
const CALM_MS = 3 * FAILOVER_MS + 2 * L;

/** How long the platform waits for a process to stop before it kills the process. */
const GRACE_MS = 10_000;

/** How often the health reports are read. */
const SAMPLE_MS = 250;

/** How long a follower may need to see a change in the record. */
const READ_MS = 1_000 + SAMPLE_MS;

/** One call of `deleteState`. */
interface Deletion {
  readonly from: number;
  readonly until: number;
  /** The scheduled time of the last run that had started. */
  readonly lastRunMs: number;
  /** Whether the state was stored again by an instance that never saw the old one. Unset until it is stored. */
  isForgotten?: boolean;
  /** When the instance that stored the state again had registered the schedule. */
  registeredAt?: number;
}

/** An option that is set to `undefined` gets its default. */
interface Variant extends Pick<ScheduleOptions, 'runLeaseMs' | 'retryDelaysMs' | 'maxAttempts'> {
  readonly usesRecord: boolean;
}

function drawVariant(kind: Kind, seed: number): Variant {
  const random = new SimRandom(seed, 'variant');
  const usesRecord = kind !== 'nodes' || random.chance(0.4);
  return {
    usesRecord,
    runLeaseMs: usesRecord ? random.pick([0, 6_000]) : 0,
    retryDelaysMs: random.pick([undefined, undefined, [3_000], [500, 20_000]]),
  };
}

/** Returns the first and last run time that a message mentions. They are equal if it mentions only one. */
function rangeIn(message: string): readonly [number, number] {
  const [first = 0, last = first] = (message.match(/\S+Z/g) ?? []).map(Date.parse);
  return [first, last];
}

/**
 * Puts one schedule through a seeded sequence of deploys, crashes, outages and hung jobs, on instances with
 * different versions. It checks that no attempt starts twice. It also checks that every due run either
 * completes, or is reported both by an event and in the health report. Only an unconfirmed loss needs no event.
 */
export class Operations {
  readonly unconfirmedLosses: UnconfirmedLosses = new UnconfirmedLosses();
  readonly #service: Service;
  readonly #options: Partial<ScheduleOptions>;
  readonly #runLeaseMs: number;
  /** When each instance registered the schedule, and when it stopped. */
  readonly #lives = new Map<Instance, { from: number; until: number }>();
  /** When each run completed. */
  readonly #completed = new Map<number, number>();
  /** The times at which the health report of any instance showed a problem with the schedule. */
  readonly #faultyAt: number[] = [];
  /** When a host reported a loss in its metrics while an outage held its call to the record. */
  readonly #heldLosses: { instance: Instance; time: number }[] = [];
  /** The runs that an operator has requested with `runNow`. */
  readonly #requested: number[] = [];
  /** The `runNow` requests that may have been cancelled when the schedule's state was deleted. */
  readonly #abandoned = new Set<number>();
  readonly #hung: (() => void)[] = [];
  /** A separate stream, so that the seeds of past failures keep their operations. */
  readonly #hardware: SimRandom;
  readonly #deletions: Deletion[] = [];
  #outages: AimedOutages | undefined;
  #hangsNext = false;
  #isFaulty = true;

  /** @param open creates a `SharedRecord`, which stores either the lease or the state of the schedules */
  constructor(
    kind: Kind,
    seed: number,
    open = (): SharedRecord => new MemoryRecord(),
    { usesRecord, ...options }: Variant = drawVariant(kind, seed),
  ) {
    this.#service = new Service(kind, { seed, usesRecord, lease: open(), record: open() as MemoryRecord });
    this.#hardware = new SimRandom(seed, 'hardware');
    const { random } = this.#service;
    this.#options = {
      catchUp: random.pick<ScheduleOptions['catchUp']>(['latest', 'none', 3]),
      maxAttempts: random.pick([undefined, undefined, 1, 2]),
      timeoutMs: random.pick([undefined, 4_000]),
      ...options,
    };
    this.#runLeaseMs = options.runLeaseMs ?? DEFAULT_RUN_LEASE_MS;
  }

  async check(outages?: AimedOutages): Promise<void> {
    this.#outages = outages;
    const service = this.#service;
    const { random, world } = service;
    for (const instance of service.instances) this.#register(instance);
    await this.#advance(4 * L);
    for (let step = 0; step < 7; step++) {
      await this.#operate();
      if (random.chance(0.25)) await this.#checkAfterCalm();
      else await this.#advance(random.below(6_000));
    }
    const end = START + world.now;
    this.#isFaulty = false;
    for (const release of this.#hung) release();
    for (const instance of service.instances) if (!this.#lives.has(instance)) this.#register(instance);
    await this.#advance(Math.max(CALM_MS, this.#runLeaseMs + FAILOVER_MS) + PERIOD_MS);
    expect(this.#unaccounted(end), 'runs that were lost without a report').toEqual([]);
    expect(service.ticks.at(-1), 'the schedule is still running').toBeGreaterThan(
      world.now / 1_000 - PERIOD_MS / 1_000 - 1,
    );
    this.#checkLossesWereInHealth();
    const attempts = service.starts.map(
      ({ scheduledAt, attempt }) => `${scheduledAt.toISOString()} ${attempt}`,
    );
    expect(attempts, 'no attempt starts twice').toEqual([...new Set(attempts)]);
    expect(service.codes).not.toContain('SCHEDULE_CONFLICT');
    expectOneErrorPerResult(service);
  }

  /**
   * Waits without injecting failures. Then checks that no run is still pending, unless an instance has warned
   * about the delay and shows the delay in its health report.
   */
  async #checkAfterCalm(): Promise<void> {
    const service = this.#service;
    const since = START + service.world.now;
    await this.#advance(CALM_MS);
    const isRunning = (tick: number): boolean =>
      service.instances.some(({ status }) => status?.lastRun?.scheduledAtMs === tick);
    const pending = this.#unaccounted(since).filter((tick) => !isRunning(tick) && this.#isWatched(tick));
    const isReporting = (instance: Instance): boolean =>
      instance.faults.some(({ state }) => state !== 'failed') &&
      service.problems.some(
        (problem) => problem.instance === instance && /OVERDUE|NOT_RUNNING/.test(problem.code),
      );
    // A backlog of retries and missed runs can outlast the wait. The runs behind each of its attempts are overdue only
    // after the failover allowance and a read of the state, so until then, leave them to the final check.
    const hasBacklog = service.starts.some(
      ({ scheduledAt, at }) =>
        scheduledAt.getTime() <= since && at > service.world.now - FAILOVER_MS - SAMPLE_MS,
    );
    if (!hasBacklog && !service.instances.some(isReporting))
      expect(pending, 'runs that are late without a report').toEqual([]);
  }

  #checkLossesWereInHealth(): void {
    const losses = this.#service.problems.filter(({ message }) => /gave up on|skipped the/.test(message));
    for (const { at, message, instance } of losses) {
      const hasStopped = (this.#lives.get(instance)?.until ?? 0) < START + at + 2 * L;
      // A successful run clears a lost run from the health report, so the test might not see the loss. A
      // success that a former leader records late also clears the loss.
      const isCleared = [...this.#completed].some(
        ([tick, time]) => tick >= rangeIn(message)[0] && time <= at + 2 * L,
      );
      // A deletion of the state clears it too, possibly before the next sample.
      const isDeleted = this.#deletions.some(({ from, until }) => from <= at + SAMPLE_MS && until >= at);
      const isListed = this.#faultyAt.some((time) => time >= at && time <= at + 2 * L);
      // A host lists a group's fault only after the schedule's pending call, which an outage may hold for longer.
      const isHeld = this.#heldLosses.some(
        (held) =>
          held.instance === instance && held.time > at + 2 * (L - SAMPLE_MS) && held.time <= at + 2 * L,
      );
      expect(hasStopped || isCleared || isDeleted || isListed || isHeld, message).toBe(true);
    }
  }

  /** Returns the runs that were due by `until` and have neither completed nor been reported as lost. */
  #unaccounted(until: number): number[] {
    const lost = this.#service.problems
      .filter(({ message }) => /gave up on|skipped the/.test(message))
      .map(({ message }) => rangeIn(message));
    const due = [...this.#requested];
    for (let tick = Math.ceil(START / PERIOD_MS) * PERIOD_MS; tick <= until; tick += PERIOD_MS)
      if (this.#isDue(tick)) due.push(tick);
    return due.filter(
      (tick) =>
        !this.#completed.has(tick) &&
        !this.#abandoned.has(tick) &&
        !this.#isForgotten(tick) &&
        !this.unconfirmedLosses.excuses(tick) &&
        !lost.some(([first, last]) => tick >= first && tick <= last),
    );
  }

  /**
   * Whether the run scheduled for the time `tick` must complete or be reported as lost. This is required if
   * the schedule's stored state already existed at that time. It is also required if an instance that had
   * registered the schedule by then is still running.
   */
  #isDue(tick: number): boolean {
    const [first] = this.#service.starts;
    return (
      this.#isWatched(tick) ||
      (first !== undefined && START + first.at < tick && this.#deletions.length === 0)
    );
  }

  /**
   * During a deploy, `deleteState` may drop the runs that are waiting when the old instances learn of it. No state is
   * stored while the leader waits for a run lease, so an instance that starts meanwhile cannot know of earlier runs.
   */
  #isForgotten(tick: number): boolean {
    return this.#deletions.some(({ isForgotten, lastRunMs, until, registeredAt = 0 }) => {
      const learnedAt = START + until + READ_MS;
      const isBeforeStart = tick <= Math.min(registeredAt, learnedAt + this.#runLeaseMs);
      return isForgotten && tick >= lastRunMs && (tick <= learnedAt || isBeforeStart);
    });
  }

  #watchDeletions(): void {
    const pending = this.#deletions.filter(({ isForgotten }) => isForgotten === undefined);
    if (pending.length === 0 || !this.#service.hasState) return;
    const registeredAt = this.#lives.get(this.#service.leader)?.from ?? 0;
    for (const deletion of pending)
      Object.assign(deletion, { registeredAt, isForgotten: registeredAt > START + deletion.from });
  }

  #isWatched(tick: number): boolean {
    return [...this.#lives.values()].some(({ from, until }) => from < tick && until === Infinity);
  }

  #register(instance: Instance): void {
    const { random, world } = this.#service;
    const cron = this.#isFaulty ? random.pick(VERSIONS) : VERSIONS[0];
    if (!cron) return;
    if (this.#hardware.chance(0.3)) instance.replyMs = () => 1 + this.#hardware.below(100);
    this.#lives.set(instance, { from: START + world.now, until: Infinity });
    this.unconfirmedLosses.watch(instance);
    void instance.add({ ...this.#options, cron }, this.#job);
  }

  readonly #job: Job = async ({ scheduledAt, signal }, instance) => {
    const { random } = this.#service;
    if (this.#hangsNext && this.#isFaulty) {
      this.#hangsNext = false;
      await new Promise<void>((release) => this.#hung.push(release));
    }
    await instance.work(
      this.#isFaulty ? 300 + random.below(3_000) : 300,
      random.chance(0.7) ? signal : undefined,
    );
    if (this.#isFaulty && random.chance(0.2)) await fail();
    this.#completed.set(scheduledAt.getTime(), this.#service.world.now);
  };

  async #operate(): Promise<void> {
    const service = this.#service;
    const { random } = service;
    const target = (random.chance(0.7) && service.leader) || (service.instances[random.below(3)] as Instance);
    const operation = random.pick(OPERATIONS);
    if (operation === 'deploy' || operation === 'crash') return this.#replace(target, operation);
    if (operation === 'hang') this.#hangsNext = true;
    else if (operation === 'resign') await this.#finish<unknown>(target.raft.resign()).catch(() => {});
    else if (operation === 'pause')
      await this.#during(
        () => (this.#hardware.chance(0.5) ? target.clock.stall() : target.clock.suspend()),
        () => target.clock.resume(),
      );
    else if (operation === 'outage') await this.#outage();
    else if (this.#lives.has(target)) await this.#control(target, operation).catch(() => {});
  }

  async #replace(instance: Instance, how: 'deploy' | 'crash'): Promise<void> {
    const service = this.#service;
    const life = this.#lives.get(instance);
    if (life !== undefined) life.until = START + service.world.now;
    if (how === 'deploy') {
      // With a run lease, `stop()` waits for a job that hangs.
      const grace = this.#runLeaseMs === 0 ? [] : [instance.work(GRACE_MS)];
      await this.#finish(Promise.race([instance.process.stop(), ...grace]));
    }
    service.kill(instance);
    await this.#advance(service.random.below(3_000));
    this.#register(service.launch(instance.ip));
  }

  /**
   * Makes the shared record unreachable for a while. If the instances are nodes, also partitions the network
   * so that the registry has no quorum.
   */
  async #outage(): Promise<void> {
    const service = this.#service;
    if (this.#outages?.choose(service)) await this.#advance(this.#outages.untilDueMs(service, PERIOD_MS));
    const isolated = service.kind === 'nodes' ? service.instances : [];
    const heal = this.#outages?.beginOneWay(service) ?? service.beginOutage(isolated);
    await this.#advance(service.random.below(25_000));
    heal();
  }

  async #during(begin: () => void, end: () => void): Promise<void> {
    begin();
    await this.#advance(this.#service.random.below(5_000));
    end();
  }

  async #control({ control }: Instance, operation: 'runNow' | 'delete'): Promise<void> {
    const service = this.#service;
    if (operation === 'runNow')
      return void this.#requested.push((await this.#finish(control.runNow())).getTime());
    const from = service.world.now;
    await this.#finish(control.deleteState()).finally(() => {
      const lastRunMs = service.starts.at(-1)?.scheduledAt.getTime() ?? 0;
      this.#deletions.push({ from, until: service.world.now, lastRunMs });
      for (const tick of this.#requested) this.#abandoned.add(tick);
    });
  }

  async #advance(ms: number): Promise<void> {
    const { world } = this.#service;
    for (const end = world.now + ms; world.now < end;) {
      await world.advance(Math.min(SAMPLE_MS, end - world.now));
      this.#sampleHealth();
      this.#watchDeletions();
    }
  }

  /** Waits for a call, which can take seconds, and keeps reading the health reports. */
  #finish<T>(call: Promise<T>): Promise<T> {
    const { world } = this.#service;
    let sampledAt = world.now;
    return this.#service.finish(call, () => {
      if (world.now < sampledAt + SAMPLE_MS) return;
      sampledAt = world.now;
      this.#sampleHealth();
    });
  }

  #sampleHealth(): void {
    const { instances, kind, world } = this.#service;
    if (instances.some(({ faults }) => faults.length > 0)) this.#faultyAt.push(world.now);
    this.unconfirmedLosses.sampleHealth(instances);
    for (const instance of instances)
      if (kind === 'groups' && instance.hasHeldCall && instance.status?.hasRecentLoss)
        this.#heldLosses.push({ instance, time: world.now });
  }
}

/** `Operations` on a schedule that has a record, and the default run lease, attempts and retry delays. */
export class DefaultOperations extends Operations {
  constructor(kind: Kind, seed: number) {
    super(kind, seed, undefined, { usesRecord: true, maxAttempts: undefined });
  }
}

/** `Operations` on a schedule in the registry that has a run lease. */
export class RegistryOperations extends Operations {
  constructor(seed: number) {
    const runLeaseMs = new SimRandom(seed, 'variant').pick([6_000, undefined]);
    super('nodes', seed, undefined, { usesRecord: false, runLeaseMs });
  }
}
