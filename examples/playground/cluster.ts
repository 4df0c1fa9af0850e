import { RaftNode } from 'raftbeat';
import { Simulation } from '../../src/testing/sim/simulation.ts';
import { type Machine, SimState } from '../../src/testing/sim/state.ts';
import { LinkFaults } from './link-faults.ts';
import { Messages } from './messages.ts';
import type { Mode, PeerView, Picture } from './picture.ts';
import { type Action, IPS, type Run, type Verb } from './run.ts';

/** The library's default election timeout. */
const ELECTION_TIMEOUT_MS = 500;
const CLOCK_DRIFT = 0.05;
/** The minimum message latency, in ms. The maximum is four times this. */
const LATENCY_MS = 5;
/** The latency that the Delay action adds to a message, in ms. */
const DELAY_MS = 100;
/** How often node states are sampled, in ms. */
const SAMPLE_MS = 1;

/** An interval during which a node's state was constant. */
export interface Span extends Pick<PeerView, 'mode' | 'isPaused' | 'term'> {
  readonly from: number;
}

/** Runs real nodes in the simulator, and exposes their states and messages for drawing. */
export class Cluster {
  readonly sim: Simulation;
  /** Each node's state history, oldest first. */
  readonly spans: ReadonlyMap<string, Span[]>;
  readonly #messages = new Messages();
  readonly #faults: LinkFaults;
  #views: readonly PeerView[] = [];
  /**
   * For each node, the end of the latest period in which it withholds votes, and its term when that period
   * began.
   */
  readonly #promises = new Map<string, { readonly until: number; readonly term: number }>();

  constructor({ seed, peers }: Run) {
    const ips = IPS.slice(0, peers);
    this.sim = newSimulation(seed, ips);
    this.sim.network.onFlight = (flight) => this.#messages.add(flight);
    this.#faults = new LinkFaults(this.sim.network, ips);
    this.spans = new Map(ips.map((ip) => [ip, []]));
    const { scheduler, machines } = this.sim.state;
    for (const machine of machines)
      scheduler.after(machine.random.between(0, LATENCY_MS), () => this.sim.start(machine));
    this.#sampleRepeatedly();
  }

  get now(): number {
    return this.sim.state.scheduler.now;
  }

  /** An eight-digit hex hash of all events so far. */
  get fingerprint(): string {
    return this.sim.state.timeline.hash;
  }

  get picture(): Picture {
    return {
      now: this.now,
      leaderTimeoutMs: ELECTION_TIMEOUT_MS,
      leaseMs: (ELECTION_TIMEOUT_MS * (1 - CLOCK_DRIFT)) / (1 + CLOCK_DRIFT),
      peers: this.#views,
      messages: this.#messages.views,
      faults: this.#faults.active,
      hasFault: (fault, from, to) => this.#faults.has(fault, from, to),
    };
  }

  runUntil(end: number): Promise<void> {
    return this.sim.runUntil(end);
  }

  /** Schedules the action at the current virtual time. */
  do({ verb, target }: Action): void {
    this.sim.state.scheduler.after(0, async () => {
      await this.#do(verb, target);
      this.#sample();
    });
  }

  #do(verb: Verb, target: string): Promise<void> | undefined {
    if (verb === 'drop' || verb === 'delay') {
      const ms = verb === 'drop' ? Number.POSITIVE_INFINITY : DELAY_MS;
      const isDelayed = this.#messages.delay(Number(target), ms, this.now);
      if (isDelayed)
        this.sim.state.timeline.add('', `message ${target} ${ms === DELAY_MS ? 'delayed' : 'dropped'}`);
      return undefined;
    }
    const machine = this.sim.state.machines.find(({ ip }) => ip === target);
    const pending = machine === undefined ? undefined : this.#applyToNode(verb, machine);
    if (this.#faults.change(verb, target)) this.sim.state.timeline.add(target, `links: ${verb}`);
    return pending;
  }

  #applyToNode(verb: Verb, machine: Machine): Promise<void> | undefined {
    const { process } = machine;
    const runtime = process?.runtime;
    if (verb === 'kill') this.sim.crash(machine, true);
    if (verb === 'start') return this.sim.start(machine);
    if (verb === 'stop' && runtime?.isStalled === false) {
      this.sim.state.timeline.add(machine.ip, 'paused');
      runtime.stall();
    }
    if (verb === 'go' && runtime?.isStalled === true) {
      this.sim.state.timeline.add(machine.ip, 'resumed');
      return runtime.resume();
    }
    if (verb === 'resign' && process !== null) {
      this.sim.state.timeline.add(machine.ip, 'resign() called');
      process.node?.resign().catch(() => {});
    }
    return undefined;
  }

  /**
   * Samples the nodes at fixed virtual times instead of once per frame. Calling `isLeader()` affects the run,
   * so sampling per frame would make the run irreproducible.
   */
  #sampleRepeatedly(): void {
    this.#sample();
    this.sim.state.scheduler.after(SAMPLE_MS, () => this.#sampleRepeatedly());
  }

  #sample(): void {
    this.#views = this.sim.state.machines.map((machine) => this.#viewOf(machine));
    for (const view of this.#views) this.#note(view);
  }

  #note({ ip, mode, isPaused, term }: PeerView): void {
    const spans = this.spans.get(ip) ?? [];
    const last = spans.at(-1);
    if (last?.mode === mode && last.isPaused === isPaused && last.term === term) return;
    spans.push({ from: this.now, mode, isPaused, term });
  }

  /**
   * A node that acknowledges a heartbeat promises not to elect another leader for a while. Returns the leader
   * that received the node's latest promise and the time at which the promise expires, or null if there is no
   * promise. Also returns null if the node's term has increased since the promise, because the leader must
   * then have transferred its leadership.
   */
  #promiseOf(ip: string, term: number): { readonly holder: string; readonly until: number } | null {
    const promise = this.sim.checker.groupCheckers[0]?.promises.promiseOf(ip) ?? null;
    if (promise === null) return null;
    if (promise.until !== this.#promises.get(ip)?.until)
      this.#promises.set(ip, { until: promise.until, term });
    return term > (this.#promises.get(ip)?.term ?? term) ? null : promise;
  }

  #viewOf({ ip, process }: Machine): PeerView {
    const node = (process?.node ?? null) as RaftNode | null;
    const before = this.#views.find((view) => view.ip === ip);
    const promise = this.#promiseOf(ip, node?.term ?? 0);
    const boundMs = Math.max(0, (promise?.until ?? 0) - this.now);
    const isLeader = node?.isLeader() ?? false;
    // After a node has won, keep showing its vote count from the election. A recount would be wrong, because
    // every follower later reports that it voted for the leader, even a follower that never voted.
    const hasWon = node?.state === 'LEADER' && before?.term === node.term && before.mode !== 'candidate';
    const hasLed = hasWon && before.mode !== 'elected';
    return {
      ip,
      mode: node === null ? 'down' : isLeader ? 'leads' : hasLed ? 'expired' : modeOf(node),
      isPaused: process?.runtime.isStalled ?? false,
      term: node?.term ?? 0,
      voteFor: node?.peers.find((peer) => peer.ip === ip)?.voteFor ?? null,
      votes: node === null ? 0 : hasWon ? before.votes : votesOf(ip, node),
      leader: node?.leader?.ip ?? null,
      isLeader,
      leaseLeftMs: node?.leaseLeftMs ?? 0,
      boundTo: boundMs > 0 ? (promise?.holder ?? null) : null,
      boundMs,
    };
  }
}

/** Returns the number of votes that a candidate has, or had when it won. */
export function votesOf(
  ip: string,
  { state, term, peers }: Pick<RaftNode, 'state' | 'term' | 'peers'>,
): number {
  if (state === 'FOLLOWER') return 0;
  return peers.filter((peer) => peer.voteFor === ip && peer.term === term).length;
}

/** Returns the role to display for a node that holds no lease. */
export function modeOf({ state }: Pick<RaftNode, 'state'>): Mode {
  if (state === 'LEADER') return 'elected';
  return state === 'CANDIDATE' ? 'candidate' : 'follower';
}

function newSimulation(seed: number, ips: readonly string[]): Simulation {
  const state = new SimState({
    seed,
    nodes: RaftNode,
    groups: null,
    machines: ips.map((ip) => ({
      member: { ip, observer: false, priority: 1 },
      leaderTimeoutMs: ELECTION_TIMEOUT_MS,
      rates: { monotonic: 1, wall: 1 },
      stored: { term: 0, voteFor: null, promisedMs: 0 },
      isJoiner: false,
    })),
    clockDrift: CLOCK_DRIFT,
    registry: null,
    releaseOnDisconnect: false,
    broadcasts: false,
    snapshotProbability: 1,
    bootstrap: false,
    latencyMs: LATENCY_MS,
    maxAgeMs: Number.POSITIVE_INFINITY,
    alwaysCallsIsLeader: true,
    runsJobs: false,
    allowed: new Set(),
    timelineLimit: 200,
    traces: false,
  });
  return new Simulation(state);
}
