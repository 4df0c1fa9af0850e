import type { Member } from '../../core/membership.js';
import type { StoredState } from '../../core/outputs.js';
import type { RegistryLimits } from '../../core/registry/limits.js';
import type { RaftHostOptions } from '../../host/host-options.js';
import type { Stored } from '../../runtime/store/store.js';
import type { CheckName, Report, Violation } from './checks.js';
import type { DataChecker } from './data-checker.js';
import { SimDisk } from './disk.js';
import type { FaultTrigger } from './faults.js';
import { SimRandom } from './random.js';
import type { ClockRates, SimRuntime } from './runtime.js';
import { Scheduler } from './scheduler.js';
import type { SimGroupHost, SimHostClass, SimNode, SimNodeClass, SimPeer, SimRunner } from './subjects.js';
import { Timeline } from './timeline.js';

/** A simulated process that runs a `RaftNode` or a `RaftHost`. */
export interface Process {
  readonly ip: string;
  /** The node id, with a trailing apostrophe for a clone. */
  readonly name: string;
  readonly runtime: SimRuntime;
  readonly disk: SimDisk;
  /** Whichever of `node` and `groupHost` is not null. */
  readonly runner: SimRunner;
  readonly node: SimNode | null;
  readonly groupHost: SimGroupHost | null;
  /** Keyed by group name. A `RaftNode` uses the empty name. */
  readonly groupMembers: Map<string, GroupMember>;
  /** The data that it should hold; null without a registry. */
  readonly dataChecker: DataChecker | null;
  /** Whether it is a sole founder's second cluster, which is exempt from the checks on the first one. */
  readonly isSecondCluster: boolean;
  /** A stopping or failed process is exempt from the data checks. */
  isStopping: boolean;
}

/** A round of pre-votes. */
interface Round {
  readonly number: number;
  readonly term: number;
  readonly openedAt: number;
  readonly grants: Set<string>;
}

/** One process in one group, with the behavior observed so far. */
export class GroupMember {
  readonly process: Process;
  readonly group: string;
  readonly peer: SimPeer;
  /** The last terms in which it claimed leadership, lost leadership, and won an election. */
  ledTerm = -1;
  lostTerm = -1;
  wonTerm = -1;
  /** Its open pre-vote round, the term of its last candidacy, and the votes received in that term. */
  round: Round | null = null;
  candidateTerm = -1;
  readonly votes: Set<string> = new Set();
  /** The terms of the transfer requests that it received. */
  readonly transferTerms: Set<number> = new Set();
  isOpen = true;
  isInJobStep = false;

  constructor(process: Process, group: string, peer: SimPeer) {
    this.process = process;
    this.group = group;
    this.peer = peer;
  }

  get ip(): string {
    return this.process.ip;
  }

  /** The name of the process. */
  get name(): string {
    return this.process.name;
  }

  /** The display name in the timeline. */
  get label(): string {
    return `${this.name} ${this.group}`.trim();
  }

  /** The state on its disk. */
  get stored(): StoredState | null {
    return this.process.disk.stateOf(this.group);
  }
}

export interface GroupsOptions {
  readonly hosts: SimHostClass;
  readonly names: readonly string[];
  readonly options: Pick<RaftHostOptions, 'balance' | 'staggerMs'>;
}

export interface MachineOptions {
  readonly member: Required<Member>;
  readonly leaderTimeoutMs: number;
  readonly rates: ClockRates;
  /** The initial disk contents. */
  readonly stored: Stored | null;
  /** Whether it starts with an empty member list and joins later. */
  readonly isJoiner: boolean;
}

/** A simulated machine. Its disk and clock rates survive restarts. */
export interface Machine extends Omit<MachineOptions, 'stored'> {
  readonly ip: string;
  readonly disk: SimDisk;
  readonly random: SimRandom;
  member: Required<Member>;
  rates: ClockRates;
  process: Process | null;
  /** Whether its `members` option is empty, because it is a joiner or has been reconfigured after a wipe. */
  hasEmptyMemberList: boolean;
  /** Whether its disk was wiped, and it has not saved a voter's state since. */
  isWiped: boolean;
  /** Why nothing may start it: a `late` or `abandon` fault, or a stray process that uses its address. */
  blockedBy: 'late' | 'abandon' | Process | null;
  /** The groups that it has temporarily left. */
  readonly left: Set<string>;
}

export interface SimulationConfig {
  readonly seed: number;
  readonly nodes: SimNodeClass;
  /** Null to run nodes instead of hosts. */
  readonly groups: GroupsOptions | null;
  readonly machines: readonly MachineOptions[];
  readonly clockDrift: number;
  /** Null disables the registry. */
  readonly registry: Partial<RegistryLimits> | null;
  readonly releaseOnDisconnect: boolean;
  readonly broadcasts: boolean;
  readonly sendBeatOnly?: boolean;
  /** The probability that a commit advances the durable snapshot. */
  readonly snapshotProbability: number;
  readonly bootstrap: boolean;
  /** The minimum one-way latency. Without faults, the maximum is four times this. */
  readonly latencyMs: number;
  readonly maxAgeMs: number;
  /** Calls `isLeader()` after every event, instead of only when two nodes are in the LEADER state. */
  readonly alwaysCallsIsLeader: boolean;
  /** Whether every process runs a `whileLeader` job. */
  readonly runsJobs: boolean;
  readonly allowed: ReadonlySet<CheckName>;
  readonly timelineLimit: number;
  readonly traces: boolean;
}

/** The state shared by all components of the simulator. */
export class SimState {
  readonly options: SimulationConfig;
  readonly scheduler: Scheduler = new Scheduler();
  readonly timeline: Timeline;
  /** The group names. A cluster of nodes is a single group with the empty name. */
  readonly groups: readonly string[];
  readonly machines: readonly Machine[];
  /** Processes with a duplicate node id. */
  clones: readonly Process[] = [];
  readonly firstVoters: ReadonlySet<string>;
  readonly violations: Violation[] = [];
  /** Set by the first violation that is not in `allowed`. */
  isOver = false;
  /** Called for each action that can trigger a fault. */
  onTrigger: (machine: Machine, trigger: FaultTrigger, group: string) => void = () => {};
  readonly #machinesById: ReadonlyMap<string, Machine>;

  constructor(options: SimulationConfig) {
    const { machines, groups, seed, snapshotProbability } = options;
    this.options = options;
    this.timeline = new Timeline(() => this.scheduler.now, options.timelineLimit);
    this.groups = groups?.names ?? [''];
    this.firstVoters = new Set(machines.flatMap(({ member }) => (member.observer ? [] : [member.ip])));
    this.machines = machines.map(({ stored, ...machine }) => {
      const { ip } = machine.member;
      const random = new SimRandom(seed, `host of ${ip}`);
      const disk = new SimDisk(this.scheduler, random, stored, this.groups, snapshotProbability);
      return {
        ...machine,
        ip,
        disk,
        random,
        process: null,
        hasEmptyMemberList: machine.isJoiner,
        isWiped: false,
        blockedBy: null,
        left: new Set(),
      };
    });
    this.#machinesById = new Map(this.machines.map((machine) => [machine.ip, machine]));
  }

  readonly report: Report = (check, ip, what) => {
    if (this.violations.some((violation) => violation.check === check)) return;
    this.timeline.add(ip, `VIOLATION of ${check}: ${what}`);
    this.violations.push({ check, at: this.scheduler.now, ip, what });
    if (!this.options.allowed.has(check)) this.isOver = true;
  };

  machine(ip: string): Machine {
    const machine = this.#machinesById.get(ip);
    if (machine === undefined) throw new Error(`unknown node ${ip}`);
    return machine;
  }

  /** Returns the voters in the process's view of the membership. */
  votersOf({ dataChecker }: Process): ReadonlySet<string> {
    return dataChecker?.held.members?.voters ?? this.firstVoters;
  }

  /**
   * Whether checks may call `isLeader()` freely. On a host the call processes pending replies, which could
   * mask a bug.
   */
  get mayCallIsLeader(): boolean {
    return this.options.groups === null || this.options.alwaysCallsIsLeader;
  }
}
