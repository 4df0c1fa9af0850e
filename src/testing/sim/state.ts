import type { Member } from '../../core/membership.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { RegistryLimits } from '../../core/registry/limits.ts';
import type { RaftHostOptions } from '../../host/host-options.ts';
import type { Stored } from '../../runtime/store/store.ts';
import type { CheckName, Report, Violation } from './checks.ts';
import type { DataChecker } from './data-checker.ts';
import { SimDisk } from './disk.ts';
import type { FaultTrigger } from './faults.ts';
import { SimRandom } from './random.ts';
import type { ClockRates, SimRuntime } from './runtime.ts';
import { Scheduler } from './scheduler.ts';
import type { SimGroupHost, SimHostClass, SimNode, SimNodeClass, SimPeer, SimRunner } from './subjects.ts';
import { Timeline } from './timeline.ts';

/** A simulated process that runs a `RaftNode` or a `RaftHost`. */
export interface Process {
  readonly ip: string;
  /** The node id, with a trailing apostrophe for a second process that uses the same id. */
  readonly name: string;
  /** The `members` option that the process was started with. */
  readonly members: readonly Required<Member>[];
  /** The ids of the voters in `members`. */
  readonly voters: ReadonlySet<string>;
  readonly runtime: SimRuntime;
  readonly disk: SimDisk;
  /** Whichever of `node` and `groupHost` is not null. */
  readonly runner: SimRunner;
  readonly node: SimNode | null;
  readonly groupHost: SimGroupHost | null;
  /** The process's `GroupMember` for each group, by group name. A `RaftNode` uses the empty name. */
  readonly groupMembers: Map<string, GroupMember>;
  /** Checks the process's registry data. Null without a registry. */
  readonly dataChecker: DataChecker | null;
  /**
   * Whether the process started a second cluster after its disk was wiped. Such a process is exempt from the
   * checks on the original cluster.
   */
  readonly isSecondCluster: boolean;
  /** Whether the process is stopping or has failed, which exempts it from the data checks. */
  isStopping: boolean;
  /** Whether a failed save has stopped the process, which then does not wait for its jobs. */
  hasStoreFailed: boolean;
}

/** A round of pre-votes. */
interface Round {
  readonly number: number;
  readonly term: number;
  readonly openedAt: number;
  /** The node's vote in the term before `term`, when it opened the round. */
  readonly voteFor: string | null;
  readonly grants: Set<string>;
}

/** A process's participation in one group, together with what the checkers have observed of it. */
export class GroupMember {
  readonly process: Process;
  readonly group: string;
  readonly peer: SimPeer;
  /** The last term in which this member claimed leadership. */
  ledTerm = -1;
  /** The last term in which this member lost leadership. */
  lostTerm = -1;
  /** The last term in which this member won an election. */
  wonTerm = -1;
  /**
   * This member's open pre-vote round, if any.
   */
  round: Round | null = null;
  /** The term of this member's last candidacy. */
  candidateTerm = -1;
  /** The votes that this member received in `candidateTerm`. */
  readonly votes: Set<string> = new Set();
  /** The terms in which this member received a leadership transfer request. */
  readonly transferTerms: Set<number> = new Set();
  /** The successors that the operator has named in this member's `resign()` calls. */
  readonly namedSuccessors: Set<string> = new Set();
  /** When this member last announced its own leadership, and its end. Null until it has done so after a win. */
  leadership: { readonly since: number; until: number } | null = null;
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

  /** The term and vote that are on disk for this group. */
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
  /** Whether the node starts with an empty member list and joins the cluster later. */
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
  /**
   * Whether the node's `members` option is empty, because it joins the cluster later or was reconfigured
   * after a wipe.
   */
  hasEmptyMemberList: boolean;
  /** The ids in the `members` option of the node's next start. If null, it lists every machine but the joiners. */
  listed: readonly string[] | null;
  /** True from the moment the disk is wiped until the node becomes a voter again. */
  isWiped: boolean;
  /**
   * What prevents the node from starting: a `late` or `abandon` fault, or a process that runs a second
   * cluster at its address.
   */
  blockedBy: 'late' | 'abandon' | Process | null;
  /** The groups that the host has temporarily left. */
  readonly left: Set<string>;
}

export interface SimulationConfig {
  readonly seed: number;
  readonly nodes: SimNodeClass;
  /** The hosts and their groups, or null to run nodes instead of hosts. */
  readonly groups: GroupsOptions | null;
  readonly machines: readonly MachineOptions[];
  readonly clockDrift: number;
  /** The registry's limits, or null to disable the registry. */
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
  /**
   * Whether the checker calls `isLeader()` after every event, instead of only when two nodes are in the
   * LEADER state.
   */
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
        listed: null,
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
  votersOf({ dataChecker, voters }: Process): ReadonlySet<string> {
    return dataChecker?.held.members?.voters ?? voters;
  }

  /**
   * Whether the checkers may call `isLeader()` at any time. On a host, calling `isLeader()` makes the host
   * process its pending replies, which could mask a bug.
   */
  get mayCallIsLeader(): boolean {
    return this.options.groups === null || this.options.alwaysCallsIsLeader;
  }
}
