import { RaftNode, type RaftReply, type RaftRequest } from 'raftbeat';
import type { Arrival } from '../../../src/testing/sim/network.js';
import { Observer } from '../../../src/testing/sim/observer.js';
import { type Process, Scene } from '../../../src/testing/sim/scene.js';
import { World } from '../../../src/testing/sim/world.js';

export interface Cluster {
  readonly voters: number;
  readonly observers: number;
  /** Whether the transports can broadcast. */
  readonly broadcasts: boolean;
}

/** The default election timeout. One-way latency is 0.2 to 0.8 ms. */
export const L_MS = 500;
const LATENCY_MS = 0.2;

/** Counts messages while it checks the invariants. A broadcast counts as one message, as does each reply. */
class CountingChecker extends Observer {
  messages = 0;
  readonly #broadcasts: boolean;
  #last: RaftRequest | null = null;

  constructor(scene: Scene) {
    super(scene);
    this.#broadcasts = scene.options.broadcasts;
  }

  override leaves(from: Process, to: string, request: RaftRequest): void {
    const isPublished = this.#broadcasts && request.type === 'beat' && request === this.#last;
    if (!isPublished) this.messages++;
    this.#last = request;
    super.leaves(from, to, request);
  }

  override answers(from: Process, request: RaftRequest, reply: RaftReply, arrival: Arrival): void {
    this.messages++;
    super.answers(from, request, reply, arrival);
  }

  /**
   * Only the process that just ran can have become a second leader. Checking all nodes after every message
   * would take minutes.
   */
  override worked(process: Process): void {
    if (process.node?.state === 'LEADER') super.worked(process);
  }
}

/** A simulated cluster that counts its messages. It has no faults, other than those that the caller injects. */
export class CountedWorld extends World {
  declare readonly checker: CountingChecker;

  constructor({ voters, observers, broadcasts }: Cluster, seed: number) {
    const places = Array.from({ length: voters + observers }, (_, at) => ({
      member: { ip: `10.0.0.${at}:1`, priority: 1, observer: at >= voters },
      leaderTimeoutMs: L_MS,
      rates: { monotonic: 1, wall: 1 },
      stored: { term: 0, voteFor: null, promisedMs: 0 },
      isJoiner: false,
    }));
    const scene = new Scene({
      seed,
      nodes: RaftNode,
      groups: null,
      places,
      clockDrift: 0.05,
      registry: null,
      releaseOnDisconnect: false,
      broadcasts,
      foldShare: 1,
      bootstrap: false,
      latencyMs: LATENCY_MS,
      maxAgeMs: Number.POSITIVE_INFINITY,
      asksAlways: false,
      works: false,
      allowed: new Set(),
      timelineLimit: 0,
      traces: false,
    });
    super(scene, new CountingChecker(scene));
  }

  /** Runs until `holds` is true, and returns how long that took. @throws Error if it took longer than `ms`, or broke a rule */
  async until(holds: () => boolean, ms: number): Promise<number> {
    const { scheduler } = this.scene;
    const begin = scheduler.now;
    while (!holds()) {
      if (scheduler.next > begin + ms) throw new Error(`timed out after ${ms} ms`);
      await this.step();
      if (this.scene.isOver) throw new Error(JSON.stringify(this.scene.violations));
    }
    return scheduler.now - begin;
  }

  async advance(ms: number): Promise<void> {
    const end = this.scene.scheduler.now + ms;
    await this.until(() => this.scene.scheduler.next > end, 2 * ms);
    this.scene.scheduler.now = end;
  }

  /** Whether all running nodes agree on an active leader in a term above `term`. */
  isLedAfter(term: number): boolean {
    const leader = this.leaderOf()?.process?.node?.leader ?? null;
    if (leader === null || leader.term <= term) return false;
    for (const { process } of this.scene.places)
      if (process !== null && process.node?.leader?.term !== leader.term) return false;
    return true;
  }
}
