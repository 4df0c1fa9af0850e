import { RaftNode, type RaftReply, type RaftRequest } from 'raftbeat';
import { InvariantChecker } from '../../../src/testing/sim/invariant-checker.ts';
import type { Arrival } from '../../../src/testing/sim/network.ts';
import { Simulation } from '../../../src/testing/sim/simulation.ts';
import { type Machine, type Process, SimState } from '../../../src/testing/sim/state.ts';

export interface Cluster {
  readonly voters: number;
  readonly observers: number;
  /** Whether the transports can broadcast. */
  readonly broadcasts: boolean;
}

/** The election timeout of the simulated nodes. */
export const ELECTION_TIMEOUT_MS = 500;
/** The minimum one-way latency. The maximum is four times this. */
const LATENCY_MS = 0.2;

/** Counts messages while it checks the invariants. A broadcast counts as one message, as does each reply. */
class CountingChecker extends InvariantChecker {
  messages = 0;
  readonly #broadcasts: boolean;
  readonly #leaders = new Set<Process>();
  #last: RaftRequest | null = null;

  constructor(state: SimState) {
    super(state);
    this.#broadcasts = state.options.broadcasts;
  }

  override onRequestSent(from: Process, to: string, request: RaftRequest): void {
    const isPublished = this.#broadcasts && request.type === 'beat' && request === this.#last;
    if (!isPublished) this.messages++;
    this.#last = request;
    super.onRequestSent(from, to, request);
  }

  override onReplySent(from: Process, request: RaftRequest, reply: RaftReply, arrival: Arrival): void {
    this.messages++;
    super.onReplySent(from, request, reply, arrival);
  }

  /**
   * Checks for split brain only while two processes are in the LEADER state. The check visits every node, and
   * the leader runs one task per reply. Checking after every task would therefore make the cost of a
   * heartbeat round quadratic in the number of nodes.
   */
  override afterTask(process: Process): void {
    this.#leaders.add(process);
    for (const each of this.#leaders)
      if (!each.runtime.isAlive || each.node?.state !== 'LEADER') this.#leaders.delete(each);
    if (this.#leaders.size > 1) super.afterTask(process);
  }
}

/**
 * A simulated cluster that counts its messages. It has no faults, other than those that the caller injects.
 */
export class CountedSimulation extends Simulation {
  declare readonly checker: CountingChecker;
  readonly #voters: readonly Machine[];
  #disagreeing: Machine | undefined;

  constructor({ voters, observers, broadcasts }: Cluster, seed: number) {
    const machines = Array.from({ length: voters + observers }, (_, at) => ({
      member: { ip: `10.0.0.${at}:1`, priority: 1, observer: at >= voters },
      leaderTimeoutMs: ELECTION_TIMEOUT_MS,
      rates: { monotonic: 1, wall: 1 },
      stored: { term: 0, voteFor: null, promisedMs: 0 },
      isJoiner: false,
    }));
    const state = new SimState({
      seed,
      nodes: RaftNode,
      groups: null,
      machines,
      clockDrift: 0.05,
      registry: null,
      releaseOnDisconnect: false,
      broadcasts,
      snapshotProbability: 1,
      bootstrap: false,
      latencyMs: LATENCY_MS,
      maxAgeMs: Number.POSITIVE_INFINITY,
      alwaysCallsIsLeader: false,
      runsJobs: false,
      allowed: new Set(),
      timelineLimit: 0,
      traces: false,
    });
    super(state, new CountingChecker(state));
    this.#voters = state.machines.slice(0, voters);
  }

  /**
   * Runs until `condition` is true, and returns the virtual time that this took.
   *
   * @throws Error if it takes longer than `ms`, or if an invariant is violated
   */
  async until(condition: () => boolean, ms: number): Promise<number> {
    const { scheduler } = this.state;
    const begin = scheduler.now;
    while (!condition()) {
      if (scheduler.next > begin + ms) throw new Error(`timed out after ${ms} ms`);
      await this.step();
      if (this.state.isOver) throw new Error(JSON.stringify(this.state.violations));
    }
    return scheduler.now - begin;
  }

  async advance(ms: number): Promise<void> {
    const end = this.state.scheduler.now + ms;
    await this.until(() => this.state.scheduler.next > end, 2 * ms);
    this.state.scheduler.now = end;
  }

  /**
   * Whether all running nodes agree on an active leader in a term above `term`. This method runs after every
   * event, so it takes two shortcuts. It searches only the voters for the leader, and it first checks the
   * node that disagreed in the previous call.
   */
  hasLeaderAboveTerm(term: number): boolean {
    const leading = this.#voters.find(({ process }) => process?.node?.state === 'LEADER');
    const leader = leading?.process?.node?.leader ?? null;
    if (leader === null || leader.term <= term) return false;
    const disagrees = ({ process }: Machine): boolean =>
      process !== null && process.node?.leader?.term !== leader.term;
    if (this.#disagreeing === undefined || !disagrees(this.#disagreeing))
      this.#disagreeing = this.state.machines.find(disagrees);
    return this.#disagreeing === undefined;
  }
}
