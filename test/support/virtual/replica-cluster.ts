import assert from 'node:assert/strict';
import type { Clock, RaftWarning } from 'raftbeat';
import { Replica, type ReplicaOptions, type SharedRecord } from 'raftbeat/replicas';
import { MemoryRecord } from '../../../src/testing/memory-record.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { Scheduler, settle } from '../../../src/testing/sim/scheduler.ts';

/** The election timeout, in virtual ms. */
export const TIMEOUT = 1_000;
const EPOCH = Date.UTC(2030, 0);

/**
 * The simulated delays and failure of one call from a replica to the storage backend. An infinite delay loses
 * the request or the reply.
 */
export interface Fate {
  readonly requestMs?: number;
  readonly replyMs?: number;
  /** If set, the call rejects. The value says whether it rejects before or after it has taken effect. */
  readonly fails?: 'before' | 'after';
}

export interface ProcessOptions extends Partial<ReplicaOptions> {
  readonly clockRate?: number;
  readonly wallOffsetMs?: number;
}

/** A replica with its own clock and its own simulated connection to the storage backend. */
export class SimProcess {
  readonly replica: Replica;
  readonly warnings: RaftWarning[] = [];
  link: (call: 'read' | 'swap') => Fate = () => ({});
  calls = 0;
  /** The virtual time at which the process resumes. Infinity simulates a crash. */
  pausedUntil = 0;
  readonly #world: ReplicaCluster;
  /** The terms that this replica announced as its own, and how often it has emitted `leaderLost` for each. */
  readonly #losses = new Map<number, number>();

  constructor(world: ReplicaCluster, { clockRate = 1, wallOffsetMs = 0, ...options }: ProcessOptions) {
    this.#world = world;
    const clock: Clock = {
      now: () => world.now * clockRate,
      wallNow: () => EPOCH + wallOffsetMs + world.now * clockRate,
      setTimer: (run, ms) => this.#after(Math.max(1, ms) / clockRate, run),
      afterMail: (run) => void this.#after(0, run),
    };
    // A request that is already on the network cannot be aborted.
    const sent = { signal: new AbortController().signal };
    const record: SharedRecord = {
      read: () => this.#call('read', () => world.record.read(sent)),
      swap: (expected, next) => this.#call('swap', () => world.record.swap(expected, next, sent)),
    };
    const random = (): number => world.random.next();
    this.replica = new Replica({ record, clock, random, leaderTimeoutMs: TIMEOUT, ...options });
    this.replica.on('warning', (warning) => this.warnings.push(warning));
    this.replica.on('makeLeader', ({ local, leader, term }) => {
      if (local.state === 'LEADER' && leader.ip === local.ip) this.#losses.set(term, 0);
      // After a restart, a replica announces its unreleased lease again, as that of another replica.
      else if (this.#losses.get(term) === 1) this.#losses.delete(term);
    });
    this.replica.on('leaderLost', ({ local, leader, term }) => {
      const count = this.#losses.get(term);
      if (count !== undefined && leader.ip === local.ip) this.#losses.set(term, count + 1);
    });
  }

  /** Asserts that each of this replica's past leaderships ended with exactly one `leaderLost`. */
  checkEvents(): void {
    if (this.replica.state === 'LEADER') return;
    for (const count of this.#losses.values()) assert.equal(count, 1, 'leaderLost events for one leadership');
  }

  /** Delays or fails only the next call to the storage backend, as `fate` specifies. */
  once(fate: Fate): void {
    const { link } = this;
    this.link = () => {
      this.link = link;
      return fate;
    };
  }

  #call<T>(name: 'read' | 'swap', apply: () => Promise<T>): Promise<T> {
    this.calls++;
    const { requestMs = 1, replyMs = 1, fails } = this.link(name);
    return new Promise((resolve, reject) => {
      this.#world.scheduler.after(requestMs, () => {
        const result = fails === 'before' ? null : apply();
        this.#after(replyMs, () => (fails || !result ? reject(new Error('ECONNRESET')) : resolve(result)));
      });
    });
  }

  #after(ms: number, run: () => void): () => void {
    const { scheduler } = this.#world;
    let isCanceled = false;
    const fire = (): void => {
      if (isCanceled) return;
      if (scheduler.now < this.pausedUntil) scheduler.at(this.pausedUntil, fire);
      else run();
    };
    scheduler.after(ms, fire);
    return () => {
      isCanceled = true;
    };
  }
}

/**
 * Runs replicas on virtual time. After every event it asserts that there is at most one leader, and that
 * fencing tokens only increase.
 */
export class ReplicaCluster {
  readonly scheduler = new Scheduler();
  readonly record = new MemoryRecord();
  readonly processes: SimProcess[] = [];
  readonly random: SimRandom;
  /** The fencing tokens of all leaders so far. */
  readonly tokens: number[] = [];
  #lastLeader: SimProcess | undefined;

  constructor(seed = 1) {
    this.random = new SimRandom(seed, 'replicas');
  }

  get now(): number {
    return this.scheduler.now;
  }

  /**
   * The process that holds a valid lease. Paused and crashed processes count too, because it must be safe to
   * resume them at any moment.
   */
  get leader(): SimProcess | undefined {
    const leaders = this.processes.filter(({ replica }) => replica.leaseLeftMs > 0);
    assert.ok(leaders.length <= 1, `split brain at ${this.now} ms`);
    return leaders[0];
  }

  create(options: ProcessOptions = {}): SimProcess {
    const process = new SimProcess(this, { label: `replica-${this.processes.length}`, ...options });
    this.processes.push(process);
    return process;
  }

  start(options: ProcessOptions = {}): SimProcess {
    const process = this.create(options);
    void process.replica.start();
    return process;
  }

  /** Starts a leader, then a follower. */
  async pair(options: ProcessOptions = {}): Promise<[SimProcess, SimProcess]> {
    const leader = this.start(options);
    await this.run(1.5 * TIMEOUT);
    const follower = this.start(options);
    await this.run(TIMEOUT / 2);
    assert.ok(this.leader === leader);
    return [leader, follower];
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.scheduler.after(ms, resolve));
  }

  async run(ms: number): Promise<void> {
    const end = this.now + ms;
    await Promise.resolve();
    await settle();
    while (this.scheduler.next <= end) {
      await this.scheduler.take()();
      await settle();
      this.#check();
    }
    this.scheduler.now = end;
  }

  #check(): void {
    for (const process of this.processes) process.checkEvents();
    const { leader } = this;
    const token = leader?.replica.fencingToken ?? null;
    const last = this.tokens.at(-1) ?? 0;
    if (token === null || (leader === this.#lastLeader && token === last)) return;
    assert.ok(token > last, `token ${token} follows ${last}`);
    this.tokens.push(token);
    this.#lastLeader = leader;
  }
}
