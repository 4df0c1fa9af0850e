import type { ScheduleRunStatus } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import type { ScheduleContext } from 'raftbeat/schedule';
import { expect } from 'vitest';
import type { State } from '../../../src/schedule/state/state.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C } from '../constants.ts';
import type { Peer } from '../virtual/node-cluster.ts';
import { delay, fail, ScheduleCluster, START } from './schedule-cluster.ts';

const NAMES = ['first', 'second'];

/**
 * Runs two schedules while injecting random failures. The schedules keep their state in the registry if the
 * seed is even, and in an unreliable `SharedRecord` if the seed is odd. They have no run lease.
 */
export class FaultyRun {
  readonly #cluster = new ScheduleCluster([A, B, C], { handoverMs: 1_000 });
  readonly #random: SimRandom;
  readonly #usesRecord: boolean;
  readonly #maxAttempts: number;
  /** Every committed state of each schedule, in order. */
  readonly #history = new Map(NAMES.map((name): [string, State[]] => [name, []]));
  readonly #active = new Set<{ name: string; peer: Peer; signal: AbortSignal }>();
  readonly #succeeded = new Set<string>();
  readonly #violations: string[] = [];
  readonly #registered = new Map<Peer, Promise<unknown>>();
  #recordText: string | null = null;
  #isFaulty = true;

  constructor(seed: number) {
    this.#random = new SimRandom(seed, 'schedule');
    this.#usesRecord = seed % 2 === 1;
    this.#maxAttempts = 1 + (seed % 3);
  }

  async check(): Promise<void> {
    const cluster = this.#cluster;
    for (const peer of cluster.peers) {
      for (const name of NAMES)
        peer.node.listen(`raftbeat/schedules/${name}`, (datum) =>
          this.#committed(name, datum?.value as State),
        );
      this.#register(peer);
    }
    await cluster.runTo(2);
    while (cluster.now < 25_000) {
      await cluster.advance(this.#random.below(2_000));
      await this.#injectFault();
    }
    this.#isFaulty = false;
    await cluster.until(() => NAMES.every((name) => cluster.ticks(name).some((tick) => tick > 30)), 60_000);
    expect(this.#violations).toEqual([]);
    expect(cluster.warned('SCHEDULE_SKIPPED')).toEqual([]);
    for (const name of NAMES) this.#checkHistory(name);
  }

  #checkHistory(name: string): void {
    const states = this.#history.get(name) ?? [];
    const cursors = states.map(({ cursorMs }) => cursorMs);
    expect(cursors).toEqual(cursors.toSorted((a, b) => a - b));
    const firstSeen = states[0]?.definitions[0]?.firstSeenAtMs ?? START;
    for (let tick = (Math.floor(firstSeen / 2_000) + 1) * 2_000; tick <= START + 30_000; tick += 2_000) {
      const label = `${name} ${tick}`;
      const runs = this.#runsOf(name, tick);
      const success = runs.findIndex(({ result }) => result === 'succeeded');
      if (success < 0) expect(runs.at(-1)?.attempt, `${label} used all attempts`).toBe(this.#maxAttempts);
      else {
        const undone = runs.slice(success).filter(({ result }) => result !== 'succeeded');
        expect(undone, `${label} remains a success`).toEqual([]);
        expect(this.#succeeded).toContain(label);
      }
      const started = this.#cluster.attempts.filter(
        (each) => each.name === name && each.scheduledAt.getTime() === tick,
      );
      expect(new Set(started.map(({ attempt }) => attempt)).size, label).toBe(started.length);
      expect(started.length, label).toBeLessThanOrEqual(this.#maxAttempts);
    }
  }

  #runsOf(name: string, tick: number): ScheduleRunStatus[] {
    return (this.#history.get(name) ?? []).flatMap(({ run }) => (run?.scheduledAtMs === tick ? run : []));
  }

  #committed(name: string, state: State): void {
    const states = this.#history.get(name) ?? [];
    if (!states.some(({ writeId }) => writeId === state.writeId)) states.push(state);
  }

  #register(peer: Peer): void {
    const record = this.#usesRecord ? this.#recordFor(peer) : undefined;
    const options = {
      cron: '*/2 * * * * *',
      catchUp: 1_000,
      maxAttempts: this.#maxAttempts,
      timeoutMs: 1_500,
      record,
      runLeaseMs: 0,
    };
    const all = NAMES.map((name) =>
      this.#cluster.add({ ...options, name }, (context) => this.#job(name, peer, context), [peer]),
    );
    this.#registered.set(peer, Promise.all(all));
  }

  async #job(name: string, peer: Peer, { scheduledAt, attempt, signal }: ScheduleContext): Promise<void> {
    const label = `${name} ${scheduledAt.getTime()}`;
    if (!peer.node.isLeader()) this.#violations.push(`${label} started on a follower`);
    if (!this.#runsOf(name, scheduledAt.getTime()).some((run) => run.attempt === attempt))
      this.#violations.push(`${label} started before it was recorded`);
    for (const other of this.#active)
      if (other.name === name && (other.peer === peer || !other.signal.aborted))
        this.#violations.push(`${label} overlaps`);
    const own = { name, peer, signal };
    this.#active.add(own);
    await delay(peer, this.#isFaulty ? Math.round(this.#random.skewed(50, 4_000)) : 1);
    this.#active.delete(own);
    if (this.#chance(0.5)) signal.throwIfAborted();
    if (this.#chance(0.2)) await fail();
    this.#succeeded.add(label);
  }

  /**
   * Returns a `SharedRecord` whose calls are randomly slow, and can fail before or after they take effect.
   */
  #recordFor(peer: Peer): SharedRecord {
    const travel = async (): Promise<void> => {
      await delay(peer, this.#chance(0.3) ? this.#random.below(300) : 1);
      if (this.#chance(0.08)) await fail();
    };
    return {
      read: async () => {
        const text = this.#recordText;
        await travel();
        return text;
      },
      swap: async (expected, next) => {
        await travel();
        if (this.#recordText !== expected) return false;
        this.#recordText = next;
        for (const [name, state] of Object.entries<State>(JSON.parse(next).schedules))
          this.#committed(name, state);
        await travel();
        return true;
      },
    };
  }

  async #injectFault(): Promise<void> {
    const cluster = this.#cluster;
    const peer = cluster.peer(cluster.leaders[0] ?? A);
    const ms = this.#random.below(4_000);
    switch (this.#random.pick(['pause', 'partition', 'restart', 'resign', 'step'] as const)) {
      case 'pause':
        peer.host.stall();
        await cluster.advance(ms);
        return peer.host.resume();
      case 'partition': {
        const heal = cluster.network.isolate(peer.ip);
        await cluster.advance(ms);
        return heal();
      }
      case 'restart':
        await cluster.finish(Promise.all([peer.node.stop(), this.#registered.get(peer)]));
        await peer.node.start();
        return this.#register(peer);
      case 'resign':
        await cluster.finish(peer.node.resign().catch(() => {}));
        return;
      case 'step':
        return peer.host.stepWall(ms - 2_000);
    }
  }

  #chance(probability: number): boolean {
    return this.#isFaulty && this.#random.chance(probability);
  }
}
