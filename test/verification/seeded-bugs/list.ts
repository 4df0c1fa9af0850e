import { RaftCore } from '../../../src/core/core.ts';
import { Founding } from '../../../src/core/joining/founding.ts';
import { Rejoin } from '../../../src/core/joining/rejoin.ts';
import { SoleFounder } from '../../../src/core/joining/sole-founder.ts';
import { Lease } from '../../../src/core/lease.ts';
import { RaftPeerSet } from '../../../src/core/peer-set.ts';
import { ElectionTimeouts } from '../../../src/core/ranking.ts';
import { CatchUp } from '../../../src/core/registry/catch-up.ts';
import { Datums } from '../../../src/core/registry/datums.ts';
import { Forwards } from '../../../src/core/registry/forwards.ts';
import { InterimLeadership } from '../../../src/core/registry/interim-leadership.ts';
import { MemberChanges } from '../../../src/core/registry/member-changes.ts';
import { MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import { Registry } from '../../../src/core/registry/registry.ts';
import { Replication } from '../../../src/core/registry/replication.ts';
import { Snapshot } from '../../../src/core/registry/snapshot.ts';
import { Writes } from '../../../src/core/registry/writes.ts';
import { Balancer } from '../../../src/host/balance.ts';
import { CoalescedHeartbeats } from '../../../src/host/heartbeats/coalesced-heartbeats.ts';
import { RemoteFollower } from '../../../src/host/heartbeats/remote-follower.ts';
import { Mailbox } from '../../../src/runtime/driving/mailbox.ts';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.ts';
import { type Finder, model, scenario, simulator } from './find.ts';
import { type Plant, wrong } from './wrong.ts';

/** A protocol rule and a bug that violates it. */
export interface Defect {
  readonly rule: string;
  readonly foundBy: Finder;
  readonly plants: readonly Plant[];
}

const NEWEST = { term: Number.MAX_SAFE_INTEGER, seq: Number.MAX_SAFE_INTEGER };
const NEVER = Number.NEGATIVE_INFINITY;

const defect = (rule: string, foundBy: Finder, ...plants: readonly Plant[]): Defect => ({
  rule,
  foundBy,
  plants,
});

export const DEFECTS: readonly Defect[] = [
  defect(
    'a node that accepts a heartbeat promises not to elect another leader',
    simulator(1),
    wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
      const reply = right(beat, now);
      this.state.promise.until = now;
      return reply;
    }),
  ),
  defect(
    "a promise also denies votes to the leader's own id",
    simulator(1),
    wrong(RaftCore, 'receivedVote', function (right, vote, now) {
      const { promise } = this.state;
      const { holder, until } = promise;
      if (holder === vote.peer.ip) promise.until = NEVER;
      try {
        return right(vote, now);
      } finally {
        promise.until = until;
      }
    }),
  ),
  defect(
    "a voter still honors the leader's lease after the term changes",
    model(),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const { term } = this.peers.self;
      right(from, reply, now);
      if (this.peers.self.term > term) this.state.promise.until = NEVER;
    }),
  ),
  defect(
    'a leader rejects vote requests while it holds its lease',
    simulator(5),
    wrong(Lease, 'leftMs', () => 0),
  ),
  defect(
    'a restarted node does not vote while an earlier leader may still hold a lease',
    scenario('restart'),
    wrong(RaftCore, 'tick', function (right, now) {
      const starts = this.state.now === NEVER;
      right(now);
      if (starts) this.state.promise.until = NEVER;
    }),
  ),
  defect(
    'a node persists the duration of the longest lease it has granted',
    simulator(27),
    wrong(RaftCore, 'takeOutputs', (right) =>
      right().map((output) =>
        output.type === 'save' ? { ...output, state: { ...output.state, promisedMs: 0 } } : output,
      ),
    ),
  ),
  defect(
    'a lease starts when the heartbeat is sent',
    scenario('slow-answers'),
    wrong(Lease, 'acknowledged', function (right, ip, _sentAt, now) {
      right(ip, this.timeOf(now), now);
    }),
  ),
  defect(
    'a lease is shortened to allow for clock drift',
    model({ timeout: 3, slowClocks: 2 }),
    wrong(RaftCore, 'receivedBeatReply', function (right, from, reply, now) {
      right(from, reply, now);
      const { lease } = this.state;
      lease.state.end = lease.majoritySentAt + this.timing.leaderTimeoutMs;
    }),
  ),
  defect(
    'a leader steps down when its lease ends',
    simulator(1),
    wrong(Lease, 'stepDownDue', () => Number.POSITIVE_INFINITY),
  ),
  defect(
    'an acknowledgement counts only in the term of its heartbeat',
    scenario('old-acknowledgement'),
    wrong(RaftCore, 'receivedBeatReply', function (right, from, reply, now) {
      right(from, { ...reply, requestTerm: this.peers.self.term }, now);
    }),
  ),
  defect(
    'a new leader does not reuse acknowledgements from an earlier leadership',
    scenario('lease-table-kept'),
    wrong(Lease, 'begin', function (right, now, others, voters, needed) {
      const { sentAt } = this.state;
      right(now, others, voters, needed);
      if (sentAt.length === others.length) this.state.sentAt = sentAt;
      this.changeMembers(others, voters, needed);
    }),
  ),
  defect(
    'a candidate raises its term only after a pre-vote quorum',
    simulator(1),
    wrong(RaftCore, 'receivedVote', (right, vote, now) => {
      const reply = right(vote, now);
      return vote.preVote === true ? { ...reply, granted: true } : reply;
    }),
  ),
  defect(
    'a pre-vote counts only in the round in which it was requested',
    simulator(1),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const round = this.state.round?.number ?? reply.round;
      right(from, reply.round === undefined || round === undefined ? reply : { ...reply, round }, now);
    }),
  ),
  defect(
    'a node votes at most once per term',
    model(),
    wrong(RaftCore, 'receivedVote', function (right, vote, now) {
      const { self } = this.peers;
      if (vote.preVote !== true && vote.peer.term === self.term && self.state === 'FOLLOWER') {
        self.voteFor = null;
        this.state.saving = { ...this.state.saving, voteFor: null };
      }
      return right(vote, now);
    }),
  ),
  defect(
    'a vote is durable before it is sent',
    simulator(1),
    wrong(RaftCore, 'takeOutputs', function (right) {
      const outputs = right();
      for (const output of outputs)
        if (output.type === 'save') this.saved(output.state, this.state.now, output.data);
      return [...outputs.filter(({ type }) => type !== 'save'), ...right()];
    }),
  ),
  defect(
    'a vote counts only in the term in which it was cast',
    simulator(3),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const { term, ip } = this.peers.self;
      right(from, reply.granted && reply.voteFor === ip ? { ...reply, term } : reply, now);
    }),
  ),
  defect(
    'a leadership transfer request is valid only in the term in which it was sent',
    scenario('late-order'),
    wrong(RaftCore, 'receivedTransfer', function (right, { peer }, now) {
      return right({ peer: { ...peer, term: this.peers.self.term } }, now);
    }),
  ),
  defect(
    "only a leadership transfer can make a follower vote during the leader's lease",
    simulator(1),
    wrong(RaftCore, 'receivedVote', (right, vote, now) =>
      right(vote.preVote === true ? vote : { ...vote, transfer: true }, now),
    ),
  ),
  defect(
    'a node with an empty store does not participate until it recovers',
    simulator(31),
    wrong(RaftCore, 'tick', function (right, now) {
      this.state.rejoin = null;
      right(now);
    }),
  ),
  defect(
    'a node recovering from an empty store adopts the highest term that its peers report',
    model({ wipes: 1 }),
    wrong(Rejoin, 'highestTerm', (right) => Math.max(0, right() - 1)),
  ),
  defect(
    'a node adopts a higher term that it sees in a reply',
    scenario('higher-term'),
    wrong(RaftCore, 'requestFailed', (right, to, request, error, now) => {
      if (error.term === undefined) right(to, request, error, now);
    }),
    wrong(RaftCore, 'receivedBeatReply', function (right, from, reply, now) {
      right(from, { ...reply, term: Math.min(reply.term, this.peers.self.term) }, now);
    }),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      right(from, { ...reply, term: Math.min(reply.term, this.peers.self.term) }, now);
    }),
  ),
  defect(
    'a second leader in the same term is rejected',
    scenario('conflicting-beat'),
    wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
      this.peers.state.lastLeader = null;
      return right(beat, now);
    }),
  ),
  defect(
    "a wall clock jump does not let a voter vote during the leader's lease",
    scenario('wall-clock'),
    wrong(RaftCore, 'wallClockGained', function (right, ms) {
      right(ms);
      this.state.promise.until -= ms;
    }),
  ),
  defect(
    'a lease is measured on the monotonic clock or the wall clock, whichever has advanced more',
    scenario('suspended'),
    wrong(RaftCore, 'wallClockGained', () => {}),
  ),
  defect(
    'a node that resigned does not campaign for two election timeouts',
    scenario('order-lost'),
    wrong(RaftCore, 'tick', function (right, now) {
      this.state.campaignBackoffUntil = NEVER;
      right(now);
    }),
  ),
  defect(
    'a quorum is more than half of the voters',
    model(),
    wrong(RaftPeerSet, 'majorityCount', function () {
      return Math.floor(this.voters.length / 2);
    }),
  ),
  defect(
    'a duplicate vote is counted only once',
    scenario('repeated-vote-rival'),
    wrong(RaftPeerSet, 'decideLeader', function (right, reply) {
      const { votes } = this.state;
      if (votes?.has(reply.ip)) votes.add(`${reply.ip} again`);
      return right(reply);
    }),
  ),
  defect(
    'messages from non-members are rejected',
    scenario('clone'),
    wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
      this.peers.admit(beat.peer.ip);
      return right(beat, now);
    }),
  ),
  defect(
    'observers do not vote',
    scenario('observer'),
    wrong(RaftPeerSet, 'isVoter', function (_right, ip) {
      return this.contains(ip);
    }),
  ),
  defect(
    'followers have staggered election timeouts',
    scenario('ranked'),
    wrong(ElectionTimeouts, 'after', (_right, base) => base),
  ),
  defect(
    'a leader gives up its lease before it sends a transfer request',
    simulator(1),
    wrong(RaftCore, 'resign', function (right, now, to) {
      const target = right(now, to);
      this.peers.self.state = 'LEADER';
      return target;
    }),
  ),
  defect(
    'a handover waits for the job to end',
    simulator(1),
    wrong(RunningJobs, 'drain', async () => true),
  ),
  defect(
    'a node with an empty store queries its peers only after its startup wait',
    scenario('wiped-asks-early'),
    wrong(Rejoin, 'start', function (right, now) {
      right(now);
      this.state.askDue = now;
    }),
  ),
  // ---- The registry
  defect(
    'votes go only to a candidate with an up-to-date log',
    scenario('registry-stale-by-order'),
    wrong(RaftCore, 'receivedVote', (right, vote, now) => right({ ...vote, revision: NEWEST }, now)),
  ),
  defect(
    'a follower appends batches only if the preceding batch in its log has the expected `term` and `seq`',
    scenario('registry-tail-replaced'),
    wrong(Datums, 'holds', function (_right, { seq }) {
      return this.at(seq) !== undefined;
    }),
  ),
  defect(
    'the log is truncated only on a conflict',
    simulator(2, { registry: true }),
    wrong(Registry, 'accept', function (right, data, leader, term) {
      const { base, last } = this.datums;
      if (data.prev.seq >= base.seq && data.prev.seq < last.seq && this.datums.holds(data.prev))
        this.datums.cut(data.prev.seq + 1);
      return right(data, leader, term);
    }),
  ),
  defect(
    'a follower applies only committed batches',
    simulator(2, { registry: true }),
    wrong(Registry, 'accept', (right, data, leader, term) =>
      right({ ...data, committed: data.batches.at(-1)?.revision ?? data.committed }, leader, term),
    ),
  ),
  defect(
    'a commit requires a quorum',
    simulator(2, { registry: true }),
    wrong(Replication, 'majorityMatch', (_right, _voters, _self, saved) => saved),
  ),
  defect(
    'a batch from an earlier term commits only together with a batch from the current term',
    scenario('registry-older-term'),
    wrong(Registry, 'commit', function (right, voters, self) {
      const { ownSince } = this.state;
      this.state.ownSince = 0;
      const isCommitted = right(voters, self);
      this.state.ownSince = ownSince;
      return isCommitted;
    }),
  ),
  defect(
    'a write is acknowledged only after it commits',
    simulator(2, { registry: true }),
    wrong(Writes, 'take', function (right, writes, term) {
      right(writes, term);
      this.committed(Number.POSITIVE_INFINITY);
    }),
  ),
  defect(
    'compare-and-swap takes uncommitted writes into account',
    simulator(2, { registry: true }),
    wrong(Datums, 'newest', function (_right, key) {
      return this.get(key);
    }),
  ),
  defect(
    'a timestamp is never reused',
    simulator(2, { registry: true }),
    wrong(Datums, 'stampFloor', () => 0),
  ),
  defect(
    'a write that was forwarded twice is applied only once',
    scenario('registry-forward-again'),
    wrong(Forwards, 'isRepeated', () => false),
  ),
  defect(
    'a read waits until the leader knows which batches are committed',
    simulator(12, { registry: true }),
    wrong(Registry, 'isCurrent', () => true),
  ),
  defect(
    'a follower installs only a complete snapshot',
    simulator(2, { registry: true }),
    wrong(CatchUp, 'whole', function (right) {
      const { total } = this;
      this.total = Math.min(total, Math.max(1, this.staged.size));
      const base = right();
      this.total = total;
      return base;
    }),
  ),
  defect(
    'a membership change affects only one member at a time',
    scenario('registry-one-change'),
    wrong(Datums, 'isChangingMembers', () => false),
  ),
  defect(
    'a member that lost its data does not count toward a commit',
    scenario('registry-learner'),
    wrong(Replication, 'answered', (right, ip, reply) => right(ip, reply, false)),
  ),
  defect(
    'a leader counts itself toward a commit only after saving the batch',
    scenario('registry-saved-first'),
    wrong(Replication, 'majorityMatch', (right, voters, self) =>
      right(voters, self, Number.POSITIVE_INFINITY),
    ),
  ),
  defect(
    'a write with an unknown outcome is not reported as failed',
    simulator(2, { registry: true }),
    wrong(Registry, 'follow', function (right) {
      for (const write of [...this.state.waiting.values()].flat()) Object.assign(write, { isBatched: false });
      right();
    }),
  ),
  defect(
    'a snapshot is immutable while followers fetch it',
    simulator(2, { registry: true }),
    wrong(Snapshot, 'note', () => {}),
    wrong(CatchUp, 'receivedDatums', (right, asked, reply) => {
      const revisions = new Map(asked.map(({ key, revision }) => [key, revision]));
      const datums = reply.datums.map((datum) => ({
        ...datum,
        revision: revisions.get(datum.key) ?? datum.revision,
      }));
      right(asked, { ...reply, datums });
    }),
  ),
  defect(
    'a membership change takes effect when it is appended',
    scenario('registry-change-cut'),
    wrong(Datums, 'members', function () {
      const { value, revision } = this.get(MEMBERS_KEY) ?? {};
      return revision === undefined ? null : { value: String(value), revision };
    }),
  ),
  // ---- Liveness
  defect(
    'the first election waits until every voter has initialized its store',
    simulator(1, { faults: ['late', 'abandon'] }),
    wrong(Founding, 'isComplete', () => true),
  ),
  defect(
    'the first election of a group waits until every host has saved its state',
    simulator(1, { groups: 1, faults: ['late', 'abandon'] }),
    wrong(Founding, 'isComplete', () => true),
  ),
  defect(
    'if a voter restarts before the first election, the other voters do not become learners',
    simulator(1, { registry: true, peers: 3, faults: ['late', 'restart'] }),
    wrong(Rejoin, 'answered', function (right, from, reply) {
      right(from, reply);
      if (reply.id === this.id && reply.blank === true && reply.empty === false)
        this.state.existingClusterReply = reply;
    }),
  ),
  defect(
    'a membership change waits for a quorum of the new members to respond',
    simulator(1, { registry: true, peers: 3, faults: ['abandon'] }),
    wrong(Replication, 'isResponsive', () => true),
  ),
  defect(
    'the quorum for a membership change excludes a wiped voter that awaits readmission',
    simulator(46, { registry: true, peers: 3, faults: ['wipe'] }),
    wrong(MemberChanges, 'obstacleTo', (right, change, since, isLastChance) =>
      change.action === 'remove' ? null : right(change, since, isLastChance),
    ),
  ),
  defect(
    'promote() does not turn a member into a voter while the member is still a learner',
    simulator(1, { registry: true, peers: 1, faults: ['weather'] }),
    wrong(MemberChanges, 'obstacleTo', function (right, change, since, isLastChance) {
      if (change.action !== 'promote') return right(change, since, isLastChance);
      this.listAfter(change);
      return null;
    }),
  ),
  defect(
    'the leader of an accidental second cluster steps down when it reaches the original cluster',
    simulator(37, { registry: true, peers: 1, faults: ['wipe'] }),
    wrong(SoleFounder, 'mustYieldTo', () => false),
  ),
  defect(
    'even with `sendBeatOnly`, the leader sends data to a follower that rejects heartbeats',
    simulator(37, { registry: true, peers: 1, faults: ['wipe'] }),
    wrong(MemberChanges, 'needsData', () => false),
  ),
  defect(
    'a voter with priority 0 passes its data on if no other voter can win an election',
    simulator(1, { registry: true, peers: 3, faults: ['abandon', 'wipe'] }),
    wrong(InterimLeadership, 'isPossible', () => false),
  ),
  defect(
    'an interim leader transfers leadership when its successor has caught up',
    simulator(175, { registry: true, peers: 3, faults: ['abandon', 'wipe'] }),
    wrong(InterimLeadership, 'onHeartbeatReply', (right, ...reply) => right(...reply) && false),
  ),
  defect(
    'an interim leader runs no job',
    simulator(1, { registry: true, peers: 3, faults: ['abandon', 'wipe'] }),
    wrong(RaftPeerSet, 'campaign', function (right) {
      this.state.isInterim = false;
      right();
    }),
  ),
  defect(
    'a leader that is always saving still sends its scheduled heartbeats',
    simulator(50, { registry: true, peers: 3 }),
    wrong(Mailbox, 'deliver', (right, input, ...callbacks) => {
      if (input.name !== 'tickIfLeader') right(input, ...callbacks);
    }),
  ),
  // ---- Hosts of many groups
  defect(
    "an idle group's lease starts when the heartbeat is sent, not when the group wakes up",
    model({ idleGroups: true }),
    wrong(RaftCore, 'extendLease', function (right, shared) {
      const { lease, now } = this.state;
      const wasDue = lease.expiresAt <= now;
      right(shared);
      if (wasDue && lease.expiresAt > now) lease.state.end = now + this.timing.leaderTimeoutMs;
    }),
  ),
  defect(
    'a host acknowledges a heartbeat only for groups that it has been told about',
    simulator(1, { groups: 3 }),
    wrong(RemoteFollower, 'onReply', (right, reply, sentVersion, now) =>
      right({ ...reply, version: sentVersion }, sentVersion, now),
    ),
  ),
  defect(
    'a host passes the latest heartbeat to a group before the group handles any other input',
    simulator(1, { groups: 3 }),
    wrong(CoalescedHeartbeats, 'sync', () => {}),
  ),
  defect(
    "a host's lease covers only the groups that followers have acknowledged",
    simulator(1, { groups: 3 }),
    wrong(CoalescedHeartbeats, 'addLed', function (right, replica) {
      right(replica);
      for (const { unconfirmed } of this.followers) unconfirmed.delete(replica);
    }),
  ),
  defect(
    'a spare group stays on its host, so that balancing ends',
    simulator(1, { groups: 4 }),
    // `planTransfers` is not a method, so reverse its order by `count` from inside its call of `sort`.
    wrong(Balancer, 'check', (right, now) => {
      const negated = (item: { count?: number }) => (item.count ? { ...item, count: -item.count } : item);
      const undo = wrong(Array, 'sort', (sort, compare) =>
        sort(compare && ((a, b) => compare(negated(a), negated(b)))),
      )();
      try {
        right(now);
      } finally {
        undo();
      }
    }),
  ),
];
