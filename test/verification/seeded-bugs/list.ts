import { RaftCore } from '../../../src/core/core.js';
import { Lease } from '../../../src/core/lease.js';
import { RaftPeerSet } from '../../../src/core/peer-set.js';
import { ElectionTimeouts } from '../../../src/core/ranking.js';
import { CatchUp } from '../../../src/core/registry/catch-up.js';
import { Datums } from '../../../src/core/registry/datums.js';
import { Forwards } from '../../../src/core/registry/forwards.js';
import { MEMBERS_KEY } from '../../../src/core/registry/members.js';
import { Registry } from '../../../src/core/registry/registry.js';
import { Replication } from '../../../src/core/registry/replication.js';
import { Snapshot } from '../../../src/core/registry/snapshot.js';
import { Writes } from '../../../src/core/registry/writes.js';
import { Rejoin } from '../../../src/core/rejoin.js';
import { CoalescedHeartbeats } from '../../../src/host/heartbeats/coalesced-heartbeats.js';
import { RemoteFollower } from '../../../src/host/heartbeats/remote-follower.js';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.js';
import { type Finder, model, scenario, simulator } from './find.js';
import { type Plant, wrong } from './wrong.js';

/** A rule of the protocol, and a fault that breaks it. */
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
    'accepting a beat promises not to elect another leader',
    simulator(1),
    wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
      const reply = right(beat, now);
      this.state.promise.until = now;
      return reply;
    }),
  ),
  defect(
    'a promise outlasts a change of term',
    model(),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const { term } = this.peers.self;
      right(from, reply, now);
      if (this.peers.self.term > term) this.state.promise.until = NEVER;
    }),
  ),
  defect(
    'a leader grants no vote within its lease',
    simulator(5),
    wrong(Lease, 'leftMs', () => 0),
  ),
  defect(
    'a peer that starts waits until its promises are over',
    scenario('restart'),
    wrong(RaftCore, 'tick', function (right, now) {
      const starts = this.state.now === NEVER;
      right(now);
      if (starts) this.state.promise.until = NEVER;
    }),
  ),
  defect(
    'the longest promise is remembered over a restart',
    simulator(27),
    wrong(RaftCore, 'takeOutputs', (right) =>
      right().map((output) =>
        output.type === 'save' ? { ...output, state: { ...output.state, promisedMs: 0 } } : output,
      ),
    ),
  ),
  defect(
    'a lease counts from the sending of a beat',
    scenario('slow-answers'),
    wrong(Lease, 'acknowledged', function (right, ip, _sentAt, now) {
      right(ip, this.timeOf(now), now);
    }),
  ),
  defect(
    'a lease is shorter than the promises behind it, by what clocks may differ',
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
    'an acknowledgement counts in the term of its beat',
    scenario('old-acknowledgement'),
    wrong(RaftCore, 'receivedBeatReply', function (right, from, reply, now) {
      right(from, { ...reply, requestTerm: this.peers.self.term }, now);
    }),
  ),
  defect(
    'a leader begins with no acknowledgement',
    scenario('lease-table-kept'),
    wrong(Lease, 'begin', function (right, now, others, voters, needed) {
      const { sentAt } = this.state;
      right(now, others, voters, needed);
      if (sentAt.length === others.length) this.state.sentAt = sentAt;
      this.changeMembers(others, voters, needed);
    }),
  ),
  defect(
    'a peer raises its term when a majority would elect it',
    simulator(1),
    wrong(RaftCore, 'receivedVote', (right, vote, now) => {
      const reply = right(vote, now);
      return vote.preVote === true ? { ...reply, granted: true } : reply;
    }),
  ),
  defect(
    'a pre-vote counts in its own round',
    simulator(1),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const round = this.state.round?.number ?? reply.round;
      right(from, reply.round === undefined || round === undefined ? reply : { ...reply, round }, now);
    }),
  ),
  defect(
    'a peer votes once in a term',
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
    'a vote is durable before it is told',
    simulator(1),
    wrong(RaftCore, 'takeOutputs', function (right) {
      const outputs = right();
      for (const output of outputs)
        if (output.type === 'save') this.saved(output.state, this.state.now, output.data);
      return [...outputs.filter(({ type }) => type !== 'save'), ...right()];
    }),
  ),
  defect(
    'a vote counts in its own term',
    simulator(3),
    wrong(RaftCore, 'receivedVoteReply', function (right, from, reply, now) {
      const { term, ip } = this.peers.self;
      right(from, reply.granted && reply.voteFor === ip ? { ...reply, term } : reply, now);
    }),
  ),
  defect(
    'an order to take over is obeyed in the term that it names',
    scenario('late-order'),
    wrong(RaftCore, 'receivedTransfer', function (right, { peer }, now) {
      return right({ peer: { ...peer, term: this.peers.self.term } }, now);
    }),
  ),
  defect(
    'only who was ordered to take over is elected against promises',
    simulator(1),
    wrong(RaftCore, 'receivedVote', (right, vote, now) =>
      right(vote.preVote === true ? vote : { ...vote, transfer: true }, now),
    ),
  ),
  defect(
    'a peer with an empty store takes part in nothing',
    simulator(31),
    wrong(RaftCore, 'tick', function (right, now) {
      this.state.rejoin = null;
      right(now);
    }),
  ),
  defect(
    'a peer that recovers from an empty store takes over the highest term',
    model({ wipes: 1 }),
    wrong(Rejoin, 'highestTerm', (right) => Math.max(0, right() - 1)),
  ),
  defect(
    'a higher term is taken over',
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
    'a term has one leader: a second one is refused',
    scenario('conflicting-beat'),
    wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
      this.peers.state.lastLeader = null;
      return right(beat, now);
    }),
  ),
  defect(
    'a wall clock that jumps ends no promise',
    scenario('wall-clock'),
    wrong(RaftCore, 'wallClockGained', function (right, ms) {
      right(ms);
      this.state.promise.until -= ms;
    }),
  ),
  defect(
    'a lease goes by whichever clock went further',
    scenario('suspended'),
    wrong(RaftCore, 'wallClockGained', () => {}),
  ),
  defect(
    'who made way does not campaign for 2 L',
    scenario('order-lost'),
    wrong(RaftCore, 'tick', function (right, now) {
      this.state.noCampaignBefore = NEVER;
      right(now);
    }),
  ),
  defect(
    'a majority is more than half of the voters',
    model(),
    wrong(RaftPeerSet, 'majorityCount', function () {
      return Math.floor(this.voters.length / 2);
    }),
  ),
  defect(
    'a vote that comes twice counts once',
    scenario('repeated-vote-rival'),
    wrong(RaftPeerSet, 'decideLeader', function (right, reply) {
      const { votes } = this.state;
      if (votes?.has(reply.ip)) votes.add(`${reply.ip} again`);
      return right(reply);
    }),
  ),
  defect(
    'who is no member is not heard',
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
    'followers come up one after the other',
    scenario('ranked'),
    wrong(ElectionTimeouts, 'after', (_right, base) => base),
  ),
  defect(
    'a leader gives up its lease before it orders another to lead',
    simulator(1),
    wrong(RaftCore, 'resign', function (right, now, to) {
      const target = right(now, to);
      this.peers.self.state = 'LEADER';
      return target;
    }),
  ),
  defect(
    'another leads only when the job of the leader has ended',
    simulator(1),
    wrong(RunningJobs, 'drain', async () => true),
  ),
  defect(
    'a peer with an empty store asks when its start wait is over',
    scenario('wiped-asks-early'),
    wrong(Rejoin, 'start', function (right, now) {
      right(now);
      this.state.askDue = now;
    }),
  ),
  // ---- Section 4
  defect(
    'votes go to a candidate whose data is no older',
    scenario('registry-stale-by-order'),
    wrong(RaftCore, 'receivedVote', (right, vote, now) => right({ ...vote, revision: NEWEST }, now)),
  ),
  defect(
    'batches go on from one of the same term and place',
    scenario('registry-tail-replaced'),
    wrong(Datums, 'holds', function (_right, { seq }) {
      return this.at(seq) !== undefined;
    }),
  ),
  defect(
    'nothing is cut without a conflict',
    simulator(2, { registry: true }),
    wrong(Registry, 'accept', function (right, data, leader, term) {
      const { base, last } = this.datums;
      if (data.prev.seq >= base.seq && data.prev.seq < last.seq && this.datums.holds(data.prev))
        this.datums.cut(data.prev.seq + 1);
      return right(data, leader, term);
    }),
  ),
  defect(
    'a follower folds what its leader has committed',
    simulator(2, { registry: true }),
    wrong(Registry, 'accept', (right, data, leader, term) =>
      right({ ...data, committed: data.batches.at(-1)?.revision ?? data.committed }, leader, term),
    ),
  ),
  defect(
    'a batch is committed by a majority',
    simulator(2, { registry: true }),
    wrong(Replication, 'majorityMatch', (_right, _voters, _self, saved) => saved),
  ),
  defect(
    'a batch of an earlier term is committed with one of the own term',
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
    'a write is answered when it is committed',
    simulator(2, { registry: true }),
    wrong(Writes, 'take', function (right, writes, term) {
      right(writes, term);
      this.committed(Number.POSITIVE_INFINITY);
    }),
  ),
  defect(
    'conditions are worked out on all that waits to be committed',
    simulator(2, { registry: true }),
    wrong(Datums, 'newest', function (_right, key) {
      return this.get(key);
    }),
  ),
  defect(
    'a timestamp never comes back',
    simulator(2, { registry: true }),
    wrong(Datums, 'stampFloor', () => 0),
  ),
  defect(
    'a write that was forwarded twice counts once',
    scenario('registry-forward-again'),
    wrong(Forwards, 'isRepeated', () => false),
  ),
  defect(
    'a read waits until its leader knows all that is committed',
    simulator(12, { registry: true }),
    wrong(Registry, 'isCurrent', () => true),
  ),
  defect(
    'a follower that catches up takes over a base when it has all of it',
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
    'members change one at a time',
    scenario('registry-one-change'),
    wrong(Datums, 'isChangingMembers', () => false),
  ),
  defect(
    'a member that lost its data does not count',
    scenario('registry-learner'),
    wrong(Replication, 'answered', (right, ip, reply) => right(ip, reply, false)),
  ),
  defect(
    'a leader counts itself for what it has saved',
    scenario('registry-saved-first'),
    wrong(Replication, 'majorityMatch', (right, voters, self) =>
      right(voters, self, Number.POSITIVE_INFINITY),
    ),
  ),
  defect(
    'a write whose outcome is open is not said to have failed',
    simulator(2, { registry: true }),
    wrong(Registry, 'follow', function (right) {
      for (const write of [...this.state.waiting.values()].flat()) Object.assign(write, { isBatched: false });
      right();
    }),
  ),
  defect(
    'a base stays as it is while others fetch it',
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
    'a change of the members is in effect when it is appended',
    scenario('registry-change-cut'),
    wrong(Datums, 'members', function () {
      const { value, revision } = this.get(MEMBERS_KEY) ?? {};
      return revision === undefined ? null : { value: String(value), revision };
    }),
  ),
  // ---- Hosts of many groups
  defect(
    'the lease of an idle group counts from the heartbeat, not from when the group wakes',
    model({ idleGroups: true }),
    wrong(RaftCore, 'extendLease', function (right, shared) {
      const { lease, now } = this.state;
      const wasDue = lease.expiresAt <= now;
      right(shared);
      if (wasDue && lease.expiresAt > now) lease.state.end = now + this.timing.leaderTimeoutMs;
    }),
  ),
  defect(
    'an answer of a host counts for the list that it was sent',
    simulator(1, { groups: 3 }),
    wrong(RemoteFollower, 'onReply', (right, reply, sentVersion, now) =>
      right({ ...reply, version: sentVersion }, sentVersion, now),
    ),
  ),
  defect(
    'a host tells a group of the newest beat before anything else',
    simulator(1, { groups: 3 }),
    wrong(CoalescedHeartbeats, 'sync', () => {}),
  ),
  defect(
    'a group that is led anew is apart until its followers have heard of it',
    simulator(1, { groups: 3 }),
    wrong(CoalescedHeartbeats, 'addLed', function (right, replica) {
      right(replica);
      for (const { unconfirmed } of this.followers) unconfirmed.delete(replica);
    }),
  ),
];
