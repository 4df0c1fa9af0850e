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

/** One process of a peer: a node, or a host of groups. */
export interface Process {
  readonly ip: string;
  /** The ip, unless it is a second process of that ip. */
  readonly name: string;
  readonly host: SimHost;
  readonly disk: SimDisk;
  /** The node or the host of groups; the other one of the next two is null. */
  readonly runner: SimRunner;
  readonly node: SimNode | null;
  readonly groupHost: SimGroupHost | null;
  /** Its part in each cluster, by the name of the group; that of a node is empty. */
  readonly parts: Map<string, Part>;
  /** The data that it should hold; null without a registry. */
  readonly mirror: Mirror | null;
  /** Whether it is stopping, or has failed: then it is not checked. */
  isEnding: boolean;
}

/** A round of pre-votes. */
interface Round {
  readonly number: number;
  readonly term: number;
  readonly openedAt: number;
  readonly grants: Set<string>;
}

/** One process in one cluster, and what an outsider saw of it there. */
export class Part {
  readonly process: Process;
  readonly group: string;
  readonly peer: SimPeer;
  /** The last term in which it said that it leads, the last one in which that was over, and the last one that it won. */
  ledTerm = -1;
  overTerm = -1;
  wonTerm = -1;
  /** The round that it asks in, the term of its last candidacy, and who voted for it then. */
  round: Round | null = null;
  candidateTerm = -1;
  readonly votes: Set<string> = new Set();
  /** The terms of the transfer orders that it got. */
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

  /** The name of the process and of the group, for people. */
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
  /** The content of its disk. */
  readonly stored: Stored | null;
  /** Whether it joins later, and knows no member. */
  readonly isJoiner: boolean;
}

/** A place in the cluster: its disk and its clocks outlive the processes. */
export interface Place extends Omit<PlaceOptions, 'stored'> {
  readonly ip: string;
  readonly disk: SimDisk;
  readonly random: SimRandom;
  member: Required<Member>;
  rates: ClockRates;
  process: Process | null;
  /** The groups in which it takes no part for now. */
  readonly left: Set<string>;
}

export interface WorldOptions {
  readonly seed: number;
  readonly nodes: SimNodeClass;
  /** Null: the processes are nodes. */
  readonly groups: GroupsOptions | null;
  readonly places: readonly PlaceOptions[];
  readonly clockDrift: number;
  /** Bounds of the registry; null: there is none. */
  readonly registry: Partial<RegistryLimits> | null;
  readonly releaseOnDisconnect: boolean;
  readonly broadcasts: boolean;
  /** How likely the base on a disk follows, part of the way at least, when batches are committed. */
  readonly foldShare: number;
  readonly bootstrap: boolean;
  /** In fair weather a message takes from this many ms to four times as many. */
  readonly latencyMs: number;
  readonly maxAgeMs: number;
  /** Whether every process is asked if it leads after every event, and not only when two may. */
  readonly asksAlways: boolean;
  /** Whether every process has a job that it does while it leads. */
  readonly works: boolean;
  readonly allowed: ReadonlySet<CheckName>;
  readonly timelineLimit: number;
  readonly traces: boolean;
}

/** The cluster and its surroundings, as far as all parts of the simulator share them. */
export class Scene {
  readonly options: WorldOptions;
  readonly scheduler: Scheduler = new Scheduler();
  readonly timeline: Timeline;
  /** The names of the clusters: nodes form one without a name, hosts one for each group. */
  readonly groups: readonly string[];
  readonly places: readonly Place[];
  /** Second processes of an ip. */
  clones: readonly Process[] = [];
  /** The ips that vote at the beginning. */
  readonly firstVoters: ReadonlySet<string>;
  readonly violations: Violation[] = [];
  /** Whether the run is over: a rule was seen broken that is not allowed to be. */
  isOver = false;
  /** Called with each action of a peer that a fault may wait for. */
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
      return { ...place, ip, disk, random, process: null, left: new Set() };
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
    if (place === undefined) throw new Error(`no place for ${ip}`);
    return place;
  }

  /** Who votes, as far as a process knows. */
  votersOf({ mirror }: Process): ReadonlySet<string> {
    return mirror?.held.members?.voters ?? this.firstVoters;
  }

  /** Whether the apparent leader may be asked at any time. Being asked, it processes answers that it had not handled yet. */
  get mayAsk(): boolean {
    return this.options.groups === null || this.options.asksAlways;
  }
}
