import { backOff, postponeElection, scheduleCampaign } from './election-timer.ts';
import { demote } from './former-leaders.ts';
import { holdsLease } from './leadership.ts';
import { Lease } from './lease.ts';
import type { Beat, BeatReply, DatumKey, RaftRequest } from './messages.ts';
import { refusal, send, snapshot } from './outgoing.ts';
import { reportedBy } from './peer.ts';
import type { Registry } from './registry/registry.ts';
import type { MembersWrite } from './registry/writes.ts';
import { type Core, NO_LEASE } from './state.ts';
import { bestTarget } from './successors.ts';
import { applyMembers, isRemoved, replyCounts, requiredAcks } from './voting-rights.ts';

// A leader sends heartbeats, extends its lease as they are acknowledged, commits data, and steps down.

export function elected(core: Core): void {
  core.state.round = null;
  if (core.state.lease === NO_LEASE) core.state.lease = new Lease(core.timing, core.state.aheadMs);
  core.state.lease.begin(core.state.now, core.peers.others, core.peers.otherVoters, requiredAcks(core));
  core.registry?.lead(core.self.term, core.peers.members, core.timeouts.random);
  applyMembers(core);
  if (!core.peers.isNacos) beat(core);
  leadOnceLeased(core);
}

export function beat(core: Core): void {
  core.state.heartbeatDue = core.state.now + core.beatEveryMs;
  postponeElection(core);
  // Even with `sendBeatOnly`, heartbeats carry data until all writes and commits have been sent.
  const registry = core.registry;
  if (registry !== null && (!registry.sendBeatOnly || registry.hasNews)) sendData(core, true);
  else send(core, core.peers.others, newBeat(core));
}

function newBeat(core: Core): { readonly type: 'beat' } & Beat {
  const { leaderTimeoutMs } = core.timing;
  const sentAt = core.state.lease.timeOf(core.state.now);
  core.state.lastSentAt = sentAt;
  const datums = core.nacosDatums?.beatKeys() ?? NO_KEYS;
  const heartbeat = { type: 'beat', peer: snapshot(core), datums, leaderTimeoutMs, sentAt } as const;
  return core.registry === null ? heartbeat : { ...heartbeat, ...core.registry.beatFields };
}

/**
 * Sends each follower the data that it is missing. If `isBeat` is true, even an up-to-date follower gets a
 * message. The leader may send data before saving it, because the leader does not count toward the quorum
 * until that save completes.
 */
export function sendData(core: Core, isBeat: boolean): void {
  if (core.registry === null || !core.peers.isProtocolLeader) return;
  // Connecting to a dead follower would slow every write, so leave its batches to a heartbeat that is due soon.
  const mayDefer = !isBeat && core.state.heartbeatDue <= commitHeartbeatDue(core);
  const followers = mayDefer ? core.registry.urgentFollowers() : core.peers.others;
  for (const { to, data } of core.registry.messages(followers, isBeat, core.state.now)) {
    send(core, to, { ...newBeat(core), data });
  }
}

/** Extends the lease, commits what a quorum now holds, and continues replication and membership changes. */
export function onHeartbeatReply(core: Core, from: string, reply: BeatReply): void {
  core.peers.update(reportedBy(from, reply));
  if (!core.peers.isProtocolLeader || Number(reply.requestTerm) !== core.self.term) return;
  const { sentAt, data } = reply;
  if (reply.jobFault) core.state.lease.state.jobFaults.add(from);
  else core.state.lease.state.jobFaults.delete(from);
  const counts = replyCounts(core, from, reply);
  if (sentAt !== undefined && counts) core.state.lease.acknowledged(from, sentAt, core.state.now);
  core.registry?.onHeartbeatReply(from, reply, counts, core.state.lease.timeOf(core.state.now));
  if (data !== undefined) commit(core);
  // Stop if this node has stepped down because the commit removed it from the cluster.
  if (!core.peers.isProtocolLeader) return;
  leadOnceLeased(core);
  if (
    holdsLease(core, core.state.now) &&
    core.registry?.memberChanges.advance(from, sentAt ?? -Infinity, core.self.term)
  )
    activateMembers(core);
  if (data !== undefined) sendData(core, false);
  startReadRound(core);
  if (core.registry?.interim.onHeartbeatReply(from, reply, core.state.now)) retire(core);
}

/**
 * Sends a heartbeat if one is due. If a queued membership change has reached its deadline, also appends or
 * rejects that change. An interim leader steps down if it is no longer needed.
 */
export function tickLeader(core: Core): void {
  if (core.state.now >= core.state.heartbeatDue) beat(core);
  if (core.state.now >= changeDue(core) && core.registry?.memberChanges.retry(core.self.term, true))
    activateMembers(core);
  if (core.registry?.interim.mustStepDown(core.state.now)) stepDown(core);
}

/**
 * Returns the deadline of the queued membership change, at which the leader must append or reject the change.
 */
export function changeDue(core: Core): number {
  return core.registry?.memberChanges.queued?.until ?? Infinity;
}

/**
 * Appends a membership change, or queues it. For a queued change, the leader sends a heartbeat, and the
 * replies show whether the change can commit.
 */
export function requestChange(core: Core, registry: Registry, write: MembersWrite): void {
  const { lease, now } = core.state;
  const wait = { since: lease.timeOf(now), until: now + core.timing.leaderTimeoutMs };
  registry.changeMembers(write, write.term, wait);
  if (registry.memberChanges.queued?.write === write) beat(core);
  else activateMembers(core);
  startReadRound(core);
}

/**
 * Activates and replicates a new member list. The lease is checked again, because the acknowledgements
 * received so far may not form a quorum of the new list.
 */
function activateMembers(core: Core): void {
  applyMembers(core);
  checkLease(core);
  sendData(core, false);
}

/**
 * Sends a heartbeat to confirm leadership for the pending reads, unless a quorum has yet to acknowledge the
 * previous heartbeat. Reads that arrive in the meantime all share the next heartbeat.
 */
export function startReadRound(core: Core): void {
  const { lease, now } = core.state;
  const needs = core.registry?.needsBeat(lease.majoritySentAt, lease.timeOf(now)) === true;
  if (needs && core.peers.isProtocolLeader) beat(core);
}

/**
 * Keeps a leader from preferring `ip` as its successor, until `ip` acknowledges another heartbeat. A former
 * leader whose heartbeat fails is recorded as a follower, because it may never report its state again (D14).
 */
export function noteFailure(core: Core, ip: string, type: RaftRequest['type']): void {
  if (!core.peers.isProtocolLeader) return;
  core.state.lease.state.failing.add(ip);
  const peer = type === 'beat' ? core.peers.get(ip) : null;
  if (peer !== null && peer !== core.self) demote(core.peers.state, peer);
}

export function lostFollower(core: Core, ip: string): void {
  core.state.lease.disconnected(ip, core.state.now);
  checkLease(core);
}

/**
 * Commits the log entries that a quorum has stored. Then brings the next heartbeat forward, so that watchers
 * on followers see the committed changes promptly.
 */
export function commit(core: Core): void {
  const voters = core.peers.voters.map(({ ip }) => ip);
  if (core.registry?.commit(voters, core.self.ip) !== true) return;
  // A leader that removes itself has already drained its jobs, in `NodeDriver.changeMembers`.
  if (isRemoved(core)) retire(core);
  core.state.heartbeatDue = Math.min(core.state.heartbeatDue, commitHeartbeatDue(core));
}

/** Returns the time by which a heartbeat must follow a commit that happens now. */
function commitHeartbeatDue(core: Core): number {
  return core.state.now + core.timing.heartbeatMs / COMMIT_BEAT_DIVISOR;
}

/**
 * Announces leadership when this node gains its first lease (D8). Until then, the other nodes may not know
 * the election result.
 */
function leadOnceLeased(core: Core): void {
  if (!core.state.lease.tryAcquire(core.state.now)) return;
  core.timeouts.succeeded();
  core.peers.announceLeader();
}

export function checkLease(core: Core): void {
  if (core.peers.isProtocolLeader && core.state.now >= core.state.lease.stepDownDue) leaseEnded(core);
}

/**
 * Steps down. A leader that never gained a lease also backs off for two election timeouts, so that another
 * node can win.
 */
function leaseEnded(core: Core): void {
  if (!core.state.lease.isGained) backOff(core);
  stepDown(core);
}

export function stepDown(core: Core): void {
  core.peers.become('FOLLOWER');
  core.peers.loseLeader();
  scheduleCampaign(core);
}

/** Steps down, transferring leadership if possible. Used when this node is removed or its job fails. */
export function retire(core: Core): void {
  const target = core.peers.isNacos ? undefined : bestTarget(core);
  if (target === undefined) stepDown(core);
  else handOver(core, target);
}

/** Steps down and sends `target` a leadership transfer. Returns `target`. */
export function handOver(core: Core, target: string): string {
  const peer = snapshot(core);
  stepDown(core);
  backOff(core);
  send(core, [target], { type: 'transfer', peer });
  return target;
}

export function checkLeads(core: Core, term: number = core.self.term): void {
  if (!core.peers.isApplicationLeader || core.self.term !== term)
    throw refusal(core, 'NOT_LEADER', `${core.self.ip} is not the leader`);
}

/**
 * Returns the voter that takes over if this leader resigns.
 * @throws RaftError `BAD_TARGET`, `UNSUPPORTED`
 */
export function successor(core: Core, to?: string): string {
  if (core.peers.isNacos)
    throw refusal(core, 'UNSUPPORTED', 'the Nacos rules do not support leadership transfer');
  const target = bestTarget(core, to);
  if (target !== undefined) return target;
  const problem = to === undefined ? 'there is no other' : `"${to}" is not another`;
  throw refusal(core, 'BAD_TARGET', `cannot transfer leadership: ${problem} voter with priority > 0`);
}

/** After a commit, the next heartbeat is sent within `heartbeatMs / COMMIT_BEAT_DIVISOR`. */
const COMMIT_BEAT_DIVISOR = 10;

const NO_KEYS: readonly DatumKey[] = [];
