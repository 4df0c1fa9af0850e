import type { Member } from '../../core/membership.js';
import type { StoredState } from '../../core/outputs.js';
import type { RegistryLimits } from '../../core/registry/limits.js';
import type { RaftHostOptions } from '../../host/host-options.js';
import type { Stored } from '../../runtime/store/store.js';
import type { CheckName, Report, Violation } from './checks.js';
import { SimDisk } from './disk.js';
import type { FaultTrigger } from './faults.js';
import type { ClockRates, SimHost } from './host.js';
import type { Mirror } from './mirror.js';
import { SimRandom } from './random.js';
import { Scheduler } from './scheduler.js';
import type { SimGroupHost, SimHostClass, SimNode, SimNodeClass, SimPeer, SimRunner } from './subjects.js';
import { Timeline } from './timeline.js';

/** A simulated process that runs a `RaftNode` or a `RaftHost`. */
export interface Process {
  readonly ip: string;
  /** The node id, with a trailing apostrophe for a clone. */
  readonly name: string;
  readonly host: SimHost;
  readonly disk: SimDisk;
  /** Whichever of `node` and `groupHost` is not null. */
  readonly runner: SimRunner;
  readonly node: SimNode | null;
  readonly groupHost: SimGroupHost | null;
  /** Keyed by group name. A `RaftNode` uses the empty name. */
  readonly parts: Map<string, Part>;
  /** The data that it should hold; null without a registry. */
  readonly mirror: Mirror | null;
  /** Whether it is a sole founder's second cluster, which is exempt from the checks on the first one. */
  readonly isStray: boolean;
  /** A stopping or failed process is exempt from the data checks. */
  isEnding: boolean;
}

/** A round of pre-votes. */
interface Round {
  readonly number: number;
  readonly term: number;
  readonly openedAt: number;
  readonly grants: Set<string>;
}

/** One process in one group, with the behavior observed so far. */
export class Part {
  readonly process: Process;
  readonly group: string;
  readonly peer: SimPeer;
  /** The last terms in which it claimed leadership, lost leadership, and won an election. */
  ledTerm = -1;
  overTerm = -1;
  wonTerm = -1;
  /** Its open pre-vote round, the term of its last candidacy, and the votes received in that term. */
  round: Round | null = null;
  candidateTerm = -1;
  readonly votes: Set<string> = new Set();
  /** The terms of the transfer requests that it received. */
  readonly orders: Set<number> = new Set();
  isOpen = true;
  isAtWork = false;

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

export interface PlaceOptions {
  readonly member: Required<Member>;
  readonly leaderTimeoutMs: number;
  readonly rates: ClockRates;
  /** The initial disk contents. */
  readonly stored: Stored | null;
  /** Whether it starts with an empty member list and joins later. */
  readonly isJoiner: boolean;
}

/** A simulated machine. Its disk and clock rates survive restarts. */
export interface Place extends Omit<PlaceOptions, 'stored'> {
  readonly ip: string;
  readonly disk: SimDisk;
  readonly random: SimRandom;
  member: Required<Member>;
  rates: ClockRates;
  process: Process | null;
  /** Whether its `members` option is empty, because it is a joiner or has been reconfigured after a wipe. */
  hasEmptyList: boolean;
  /** Whether its disk was wiped, and it has not saved a voter's state since. */
  isWiped: boolean;
  /** Why nothing may start it: a `late` or `abandon` fault, or a stray process that uses its address. */
  heldBy: 'late' | 'abandon' | Process | null;
  /** The groups that it has temporarily left. */
  readonly left: Set<string>;
}

export interface WorldOptions {
  readonly seed: number;
  readonly nodes: SimNodeClass;
  /** Null to run nodes instead of hosts. */
  readonly groups: GroupsOptions | null;
  readonly places: readonly PlaceOptions[];
  readonly clockDrift: number;
  /** Null disables the registry. */
  readonly registry: Partial<RegistryLimits> | null;
  readonly releaseOnDisconnect: boolean;
  readonly broadcasts: boolean;
  readonly sendBeatOnly?: boolean;
  /** The probability that a commit advances the durable snapshot. */
  readonly foldShare: number;
  readonly bootstrap: boolean;
  /** The minimum one-way latency. Without faults, the maximum is four times this. */
  readonly latencyMs: number;
  readonly maxAgeMs: number;
  /** Calls `isLeader()` after every event, instead of only when two nodes are in the LEADER state. */
  readonly asksAlways: boolean;
  /** Whether every process runs a `whileLeader` job. */
  readonly works: boolean;
  readonly allowed: ReadonlySet<CheckName>;
  readonly timelineLimit: number;
  readonly traces: boolean;
}

/** The state shared by all components of the simulator. */
export class Scene {
  readonly options: WorldOptions;
  readonly scheduler: Scheduler = new Scheduler();
  readonly timeline: Timeline;
  /** The group names. A cluster of nodes is a single group with the empty name. */
  readonly groups: readonly string[];
  readonly places: readonly Place[];
  /** Processes with a duplicate node id. */
  clones: readonly Process[] = [];
  readonly firstVoters: ReadonlySet<string>;
  readonly violations: Violation[] = [];
  /** Set by the first violation that is not in `allowed`. */
  isOver = false;
  /** Called for each action that can trigger a fault. */
  onTrigger: (place: Place, trigger: FaultTrigger, group: string) => void = () => {};

  constructor(options: WorldOptions) {
    const { places, groups, seed, foldShare } = options;
    this.options = options;
    this.timeline = new Timeline(() => this.scheduler.now, options.timelineLimit);
    this.groups = groups?.names ?? [''];
    this.firstVoters = new Set(places.flatMap(({ member }) => (member.observer ? [] : [member.ip])));
    this.places = places.map(({ stored, ...place }) => {
      const { ip } = place.member;
      const random = new SimRandom(seed, `host of ${ip}`);
      const disk = new SimDisk(this.scheduler, random, stored, this.groups, foldShare);
      return {
        ...place,
        ip,
        disk,
        random,
        process: null,
        hasEmptyList: place.isJoiner,
        isWiped: false,
        heldBy: null,
        left: new Set(),
      };
    });
  }

  readonly report: Report = (check, ip, what) => {
    if (this.violations.some((violation) => violation.check === check)) return;
    this.timeline.add(ip, `VIOLATION of ${check}: ${what}`);
    this.violations.push({ check, at: this.scheduler.now, ip, what });
    if (!this.options.allowed.has(check)) this.isOver = true;
  };

  place(ip: string): Place {
    const place = this.places.find((known) => known.ip === ip);
    if (place === undefined) throw new Error(`unknown node ${ip}`);
    return place;
  }

  /** Returns the voters in the process's view of the membership. */
  votersOf({ mirror }: Process): ReadonlySet<string> {
    return mirror?.held.members?.voters ?? this.firstVoters;
  }

  /**
   * Whether checks may call `isLeader()` freely. On a host the call processes pending replies, which could
   * mask a bug.
   */
  get mayAsk(): boolean {
    return this.options.groups === null || this.options.asksAlways;
  }
}
