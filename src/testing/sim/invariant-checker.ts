import type { Beats, RaftRequest, VoteReply } from '../../core/messages.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { PeerSnapshot } from '../../core/peer.ts';
import type { DataChanges } from '../../core/registry/datum.ts';
import type { BeatsReply, GroupReplies, RaftReply } from '../../wire/replies.ts';
import { CommitChecker } from './commit-checker.ts';
import type { SimDisk } from './disk.ts';
import { EventChecker } from './event-checker.ts';
import { FaultGuard } from './fault-guard.ts';
import { rounded } from './faults.ts';
import { GroupChecker } from './group-checker.ts';
import { GroupLists } from './group-lists.ts';
import type { Arrival, NetworkListener } from './network.ts';
import type { GroupMember, Process, SimState } from './state.ts';
import { SuccessorChecker } from './successor-checker.ts';

interface GroupRequest {
  readonly group: string;
  readonly request: RaftRequest;
}

/** Passes every message and disk write to the checkers of the individual invariants. */
export class InvariantChecker implements NetworkListener {
  /** The cluster's commit history, or null without a registry. */
  readonly commits: CommitChecker | null;
  readonly events: EventChecker;
  readonly faultGuard: FaultGuard;
  /** One checker per group. A cluster of nodes counts as a single group. */
  readonly groupCheckers: readonly GroupChecker[];
  readonly #state: SimState;
  readonly #groupLists: GroupLists;
  readonly #successors: SuccessorChecker;

  constructor(state: SimState) {
    const { machines, registry } = state.options;
    this.#state = state;
    this.commits =
      registry === null
        ? null
        : new CommitChecker(state.report, state.firstVoters, machines[0]?.stored?.data);
    this.events = new EventChecker(state);
    this.faultGuard = new FaultGuard(state, this.commits);
    this.groupCheckers = state.groups.map((group) => new GroupChecker(group, state));
    this.#successors = new SuccessorChecker(state);
    this.#groupLists = new GroupLists(state.report);
    for (const { elections } of this.groupCheckers)
      for (const { stored } of machines) elections.recordTerm(stored?.term ?? 0);
    for (const machine of state.machines) {
      const { ip, disk } = machine;
      disk.onDurable = (group, former, saved, changes = {}) => {
        this.forGroup(group).onSaved(ip, former, saved);
        this.faultGuard.onSaved(machine);
        if (saved.learner === undefined) this.#countTowardCommits(ip, disk, former, changes);
      };
      disk.onWrite = () => state.onTrigger(machine, 'saves', state.groups[0] ?? '');
    }
  }

  /** Watches the disk of a second process with the id `ip`, because the leader may readmit that store. */
  watchClone(ip: string, disk: SimDisk): void {
    disk.onDurable = (_group, former, { learner }, changes = {}) => {
      if (learner === undefined) this.#countTowardCommits(ip, disk, former, changes);
      else this.faultGuard.onCloneStore(ip, learner);
    };
  }

  #countTowardCommits(ip: string, { data }: SimDisk, former: StoredState | null, changes: DataChanges): void {
    if (data === null) return;
    // When a learner is promoted, all the data already on its disk counts toward the commit quorum.
    const isPromoted = former?.learner !== undefined;
    this.commits?.onDurable(ip, isPromoted ? { base: data.copyBase(), append: data.tail } : changes);
  }

  // ---- NetworkListener

  onRequestSent(from: Process, to: string, request: RaftRequest): void {
    this.#trace(from.name, 'sends', to, request);
    // An interim leader emits no event when it wins, so check its log when it sends a heartbeat.
    if (request.type === 'beat' && request.interim === true && from.dataChecker !== null)
      this.commits?.onWin(from.name, request.peer.term, from.dataChecker.held);
    if (request.type === 'beats') this.#onCoalescedHeartbeatSent(from, request);
    else
      for (const one of splitByGroup(request)) {
        const member = memberOf(from, one.group);
        this.forGroup(one.group).onRequestSent(member, one.request);
        if (one.request.type === 'transfer') this.#successors.onTransferSent(member, to);
      }
    this.#successors.onRequestSent(from, to, request);
  }

  onRequestReceived(at: Process, request: RaftRequest, arrival: Arrival): (() => void) | null {
    this.#trace(at.name, 'gets', '', request);
    if (request.type === 'member') this.faultGuard.onChangeRequested();
    if (at.groupHost !== null) {
      const open = [...at.groupMembers.values()].filter(({ isOpen }) => isOpen);
      arrival.lastSent = new Map(
        open.map(({ group }) => [group, this.forGroup(group).terms.lastSentBy(at.name)]),
      );
    }
    if (request.type === 'beats')
      for (const member of this.#membersCoveredBy(at, request))
        this.forGroup(member.group).promises.onHeartbeatReceived(member.ip, request.ip, arrival);
    const checks = splitByGroup(request).flatMap(({ group, request: one }) => {
      const member = at.groupMembers.get(group);
      return (member && this.forGroup(group).onRequestReceived(member, one)) ?? [];
    });
    if (checks.length === 0) return null;
    return () => {
      if (at.runtime.isAlive) for (const check of checks) check();
    };
  }

  onReplySent(from: Process, request: RaftRequest, reply: RaftReply, arrival: Arrival): void {
    this.#trace(from.name, 'answers', request.type, reply);
    if (from.isSecondCluster) return;
    if (request.type === 'beats') {
      for (const { group } of this.#membersCoveredBy(from, request))
        this.forGroup(group).promises.onReplied(arrival);
      if ('refused' in reply) this.#onCoalescedHeartbeatReply(from, request, reply as BeatsReply, arrival);
    }
    const requests = splitByGroup(request);
    for (const [at, answer] of repliesOf(reply).entries()) {
      const { group, request: one } = requests[at] as GroupRequest;
      if ('voteFor' in answer) this.forGroup(group).onReplySent(memberOf(from, group), one, answer, arrival);
      else if ('code' in answer && answer.code === 'INTERNAL')
        this.#state.report('ERROR', from.ip, answer.message);
    }
  }

  onReplyReceived(by: string, to: Process, request: RaftRequest, reply: RaftReply): void {
    this.#trace(to.name, 'gets a reply from', by, reply);
    this.#successors.onReplyReceived(by, to, request, reply);
    if ('code' in reply) return;
    for (const [at, one] of splitByGroup(request).entries()) {
      const answer = repliesOf(reply)[at] as RaftReply;
      if (one.request.type === 'vote' && !('code' in answer))
        this.forGroup(one.group).elections.onVoteReply(memberOf(to, one.group), by, answer as VoteReply);
    }
  }

  onDisconnected({ ip, name }: Process, other: string, arrival: Arrival): void {
    this.#state.timeline.add(name, `loses its connection to ${other}`);
    for (const groupChecker of this.groupCheckers) groupChecker.promises.onDisconnected(ip, other, arrival);
  }

  /** Returns the process's `GroupMember` for each group that a coalesced heartbeat covers. */
  #membersCoveredBy({ groupMembers }: Process, beats: Beats): readonly GroupMember[] {
    const list = this.#groupLists.coveredBy(beats);
    return [...groupMembers.values()].filter(({ group }) => list.has(group));
  }

  #onCoalescedHeartbeatSent(from: Process, beats: Beats): void {
    for (const [group, term] of this.#groupLists.onSent(beats)) {
      const member = memberOf(from, group);
      this.forGroup(group).onHeartbeatSent(member, { term, voteFor: from.ip });
      const { state, term: own } = member.peer;
      if (state !== 'LEADER' || own !== term)
        this.#state.report(
          'S2',
          from.name,
          `sends a heartbeat for ${group} in term ${term}, but is ${state} in term ${own}`,
        );
    }
  }

  /** A reply to a coalesced heartbeat acknowledges every group that it does not explicitly reject. */
  #onCoalescedHeartbeatReply(from: Process, beats: Beats, reply: BeatsReply, arrival: Arrival): void {
    if (reply.version !== beats.version) return;
    const refused = new Set(reply.refused.map(({ group }) => group));
    for (const [group, term] of this.#groupLists.coveredBy(beats)) {
      if (refused.has(group)) continue;
      if (arrival.lastSent?.has(group))
        this.forGroup(group).onCoalescedHeartbeatAccepted(memberOf(from, group), beats, term, arrival);
      else this.#state.report('S3', from.name, `accepts a heartbeat for ${group}, which it has not joined`);
    }
  }

  /** Called after each event loop task. */
  afterTask({ dataChecker, disk, runtime, isStopping }: Process): void {
    this.checkSplitBrain();
    // Do not check the data while callbacks are still queued after the event loop was blocked, because one of
    // them may complete a save.
    const isIdle = !disk.isWriting && !runtime.isStalled && !runtime.hasQueuedMessages;
    if (isIdle && !isStopping) dataChecker?.checkWhenIdle();
  }

  /** Checks that at most one node in each group claims leadership (S2). */
  checkSplitBrain(): void {
    for (const groupChecker of this.groupCheckers) this.#checkSplitBrainIn(groupChecker);
  }

  #checkSplitBrainIn(groupChecker: GroupChecker): void {
    const { group } = groupChecker;
    const { machines, clones, options } = this.#state;
    let claims = 0;
    for (const { process } of machines)
      if (process?.groupMembers.get(group)?.peer.state === 'LEADER') claims++;
    if (claims === 0 || (claims < 2 && !options.alwaysCallsIsLeader)) return;
    const leaders: GroupMember[] = [];
    for (const process of [...machines.map((machine) => machine.process), ...clones]) {
      const member = process?.runtime.isSuspended ? undefined : process?.groupMembers.get(group);
      if (member !== undefined && groupChecker.checkLeadershipClaim(member)) leaders.push(member);
    }
    if (leaders.length < 2) return;
    const all = leaders.map(({ name, peer }) => `${name} in term ${peer.term}`).join(' and ');
    groupChecker.report('S2', leaders[0]?.ip ?? '', `${all} lead at the same time`);
  }

  forGroup(group: string): GroupChecker {
    const groupChecker = this.groupCheckers.find((known) => known.group === group);
    if (groupChecker === undefined) throw new Error(`unknown group ${group}`);
    return groupChecker;
  }

  /** Maps `choice`, in [0, 1), to one of the groups. */
  pickGroup(choice: number): GroupChecker {
    return this.groupCheckers[Math.floor(choice * this.groupCheckers.length)] as GroupChecker;
  }

  #trace(who: string, what: string, whom: string, message: object): void {
    const { timeline, scheduler, options } = this.#state;
    timeline.mix(what.length * 31 + termOf(message));
    timeline.mix(scheduler.now * 1_000);
    if (options.traces) timeline.add(who, `${what} ${whom}${whom === '' ? '' : ': '}${show(message)}`);
  }
}

function memberOf({ name, groupMembers }: Process, group: string): GroupMember {
  const member = groupMembers.get(group);
  if (member === undefined) throw new Error(`${name} has not joined group ${group}`);
  return member;
}

function splitByGroup(request: RaftRequest): readonly GroupRequest[] {
  return request.type === 'groups' ? request.requests : [{ group: '', request }];
}

function repliesOf(reply: RaftReply): readonly RaftReply[] {
  return 'replies' in reply ? (reply as GroupReplies).replies : [reply];
}

function termOf(message: object): number {
  const { term, peer } = message as { term?: number; peer?: PeerSnapshot };
  return term ?? peer?.term ?? 0;
}

function show(message: object): string {
  const isShown = (name: string): boolean => !['datums', 'revision', 'peers'].includes(name);
  return JSON.stringify(message, (name, value) => (isShown(name) ? rounded(name, value) : undefined));
}
