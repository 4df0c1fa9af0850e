import { RaftHost } from '../../../src/host/host.ts';
import { RaftNode } from '../../../src/node/node.ts';
import { drawFaults, type FaultKind } from '../../../src/testing/sim/faults.ts';
import { inject } from '../../../src/testing/sim/inject.ts';
import { type Cluster, drawCluster } from '../../../src/testing/sim/plan.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { Simulation } from '../../../src/testing/sim/simulation.ts';
import { type Machine, SimState } from '../../../src/testing/sim/state.ts';
import { formatTimeline } from '../../../src/testing/sim/timeline.ts';

const MACHINES = 6;
const CHANGES = 4;
const CLOCK_DRIFT = 0.05;
/** The length of a deploy, and the deadline for a leader after it, in election timeouts. */
const DEPLOY_TIMEOUTS = 16;
const HEAL_TIMEOUTS = 8;

const PROCESS_FAULTS: readonly FaultKind[] = [
  'crash',
  'crashAll',
  'restart',
  'stall',
  'diskStall',
  'transfer',
];
const NETWORK_FAULTS: readonly FaultKind[] = ['weather', 'isolate', 'mute', 'deafen', 'cut', 'split'];

export interface ListChangeOptions {
  /** Runs hosts with this many groups instead of nodes. @default 0 */
  readonly groups?: number;
  /** The number of members at the start. @default random: from 1 to 5 */
  readonly size?: number;
  /** Replaces a member in each deploy, instead of adding or removing one. @default false */
  readonly swaps?: boolean;
}

/**
 * Changes a static member list in several rolling deploys, with crashes and partitions. During a deploy, any node
 * may restart with the old or the new list, and a removed node keeps running. After it, all members have the new
 * list, and must agree on a leader. The simulator's checks apply throughout, and fencing tokens must not decrease.
 */
export class ListChanges {
  readonly #seed: number;
  readonly #options: ListChangeOptions;
  readonly #random: SimRandom;
  readonly #cluster: Cluster;
  readonly #sim: Simulation;
  /** The highest fencing token of each group. */
  readonly #tokens = new Map<string, number>();

  constructor(seed: number, options: ListChangeOptions = {}) {
    this.#seed = seed;
    this.#options = options;
    this.#random = new SimRandom(seed, 'lists');
    this.#cluster = drawCluster(
      { seed, peers: MACHINES, observers: 0, groups: options.groups ?? 0 },
      CLOCK_DRIFT,
    );
    const { machines, groups } = this.#cluster;
    this.#sim = new Simulation(
      new SimState({
        ...this.#cluster,
        seed,
        machines: machines.map((one) => ({ ...one, member: { ...one.member, priority: 1 }, stored: null })),
        nodes: RaftNode,
        groups: groups && { ...groups, hosts: RaftHost },
        bootstrap: false,
        clockDrift: CLOCK_DRIFT,
        registry: null,
        releaseOnDisconnect: false,
        broadcasts: false,
        snapshotProbability: 1,
        maxAgeMs: Infinity,
        allowed: new Set(),
        timelineLimit: 100,
        traces: false,
      }),
    );
  }

  /** @throws Error with the violation and the end of the timeline */
  async check(): Promise<void> {
    const { state } = this.#sim;
    let members = state.machines.slice(0, this.#options.size ?? 1 + this.#random.below(MACHINES - 1));
    await this.#finishDeploy(members);
    for (let change = 0; change < CHANGES && !state.isOver; change++) {
      const next = this.#nextList(members);
      await this.#deploy(members, next);
      if (!state.isOver) await this.#finishDeploy(next);
      members = next;
    }
    const [violation] = state.violations;
    if (violation === undefined) return;
    const { check, ip, what } = violation;
    throw new Error(`seed ${this.#seed}: ${check}: ${ip} ${what}\n${formatTimeline(state.timeline.entries)}`);
  }

  /** A new member may have been a member before, and still have its store. */
  #nextList(members: readonly Machine[]): Machine[] {
    const others = this.#sim.state.machines.filter((machine) => !members.includes(machine));
    const added = others.length === 0 ? [] : [this.#anyOf(others)];
    const rest = members.toSpliced(this.#random.below(members.length), 1);
    if (this.#options.swaps) return [...rest, ...added];
    const adds = rest.length === 0 || (added.length > 0 && this.#random.chance(0.4));
    return adds ? [...members, ...added] : rest;
  }

  async #deploy(former: readonly Machine[], next: readonly Machine[]): Promise<void> {
    const { scheduler } = this.#sim.state;
    const { leaderTimeoutMs } = this.#cluster;
    const from = scheduler.now;
    const to = from + DEPLOY_TIMEOUTS * leaderTimeoutMs;
    const kinds = [...PROCESS_FAULTS, ...NETWORK_FAULTS];
    const faults = drawFaults({ seed: this.#seed, peers: MACHINES, from, to, kinds, leaderTimeoutMs });
    inject(this.#sim, faults, CLOCK_DRIFT);
    const restartLater = (machine: Machine, list: readonly Machine[]): void =>
      scheduler.at(this.#random.between(from, to), () => this.#restart(machine, list));
    for (const machine of next) restartLater(machine, next);
    if (this.#random.chance(0.3)) restartLater(this.#anyOf(former), former);
    await this.#runUntil(to + leaderTimeoutMs);
  }

  async #finishDeploy(members: readonly Machine[]): Promise<void> {
    const { state } = this.#sim;
    for (const machine of state.machines.filter((one) => !members.includes(one))) {
      this.#sim.crash(machine, false);
      machine.blockedBy = 'abandon';
    }
    for (const machine of members)
      if (machine.process === null || String(machine.listed) !== String(idsOf(members)))
        await this.#restart(machine, members);
    const end = state.scheduler.now + HEAL_TIMEOUTS * this.#cluster.longestMs;
    const leaderless = new Set(state.groups);
    // Balancing may be moving a group at any one moment, so a common leader at some moment is enough.
    await this.#runUntil(end, () => {
      for (const group of leaderless) if (hasCommonLeader(members, group)) leaderless.delete(group);
    });
    if (leaderless.size > 0) state.report('L1', '', `no common leader with the list ${idsOf(members)}`);
  }

  async #restart(machine: Machine, list: readonly Machine[]): Promise<void> {
    this.#sim.crash(machine, this.#random.chance(0.5));
    machine.listed = idsOf(list);
    machine.blockedBy = null;
    this.#sim.state.timeline.add(machine.ip, `lists ${machine.listed}`);
    await this.#sim.start(machine);
  }

  #runUntil(end: number, afterEach: () => void = () => {}): Promise<void> {
    return this.#sim.runUntil(end, () => {
      this.#checkTokens();
      afterEach();
    });
  }

  #checkTokens(): void {
    const { state } = this.#sim;
    for (const { ip, process } of state.machines)
      for (const { group, peer } of process?.groupMembers.values() ?? []) {
        if (peer.state !== 'LEADER' || !peer.isLeader()) continue;
        const highest = this.#tokens.get(group) ?? 0;
        if (peer.term < highest) state.report('S1', ip, `leads with the token ${peer.term} after ${highest}`);
        this.#tokens.set(group, peer.term);
      }
  }

  #anyOf(machines: readonly Machine[]): Machine {
    return machines[this.#random.below(machines.length)] as Machine;
  }
}

function idsOf(machines: readonly Machine[]): readonly string[] {
  return machines.map(({ ip }) => ip);
}

function hasCommonLeader(members: readonly Machine[], group: string): boolean {
  const peers = members.map(({ process }) => process?.groupMembers.get(group)?.peer);
  const leader = members.find((_, at) => peers[at]?.state === 'LEADER');
  return leader !== undefined && peers.every((peer) => peer?.leader?.ip === leader.ip);
}
