import { scheduleCampaign } from './election-timer.ts';
import { type RaftError, unknownPeerText } from './errors.ts';
import { checkRejoined, joinPhase } from './joining/joining.ts';
import { stepDown } from './leader.ts';
import type { Beat, Vote } from './messages.ts';
import { refusal, reportedRefusal } from './outgoing.ts';
import type { PeerSnapshot } from './peer.ts';
import { isBoundToAnother, promiseMs, yieldsForMs } from './promise.ts';
import { otherSender, wrongSenderError } from './reply-sender.ts';
import type { Revision } from './revision.ts';
import type { Core } from './state.ts';
import { yieldTo } from './unlisted-leader.ts';
import { isNewerMemberList, mayLead, pendingMemberEntries } from './voting-rights.ts';

// This file holds the admission checks. `core.ts` applies them to each message before a role handles the
// message.

/**
 * Rejects a sender that is not a member (D6). If this node is itself not a member, it rejects every sender.
 *
 * Member lists can differ during a membership change. A sender is therefore also admitted if the sender's
 * list is newer, or if an uncommitted change could make the sender a member. For example, a newly added node
 * must keep accepting the leader's messages while it replays older lists that do not include it.
 *
 * @returns whether the sender was admitted without being in the current list
 */
export function checkSender(core: Core, ip: string, membersRevision?: Revision): boolean {
  if (joinPhase(core) === 'superseded') {
    const reason = `${core.self.ip} lost its store and founded a second cluster; see its health`;
    throw refusal(core, 'UNKNOWN_PEER', `can not find peer: ${ip}; ${reason}`);
  }
  const isUnlisted = !core.peers.isListed(ip);
  const isAdmitted =
    (isUnlisted || !core.peers.isSelfListed) &&
    (mayHaveNewerList(core, membersRevision) || pendingMemberEntries(core, ip).length > 0);
  if (isAdmitted) core.peers.admit(ip);
  if (isUnlisted && !core.peers.contains(ip)) throw unknownPeer(core, ip);
  core.peers.local();
  if (ip === core.self.ip && !core.peers.isNacos)
    throw reportedRefusal(core, 'DUPLICATE_PEER', `duplicate node id: another process is running as ${ip}`);
  return isUnlisted && isAdmitted;
}

/**
 * Whether this node is the only voter. The only voter has made every membership change itself. If a peer has
 * a newer member list, that list must therefore belong to another cluster.
 */
function isSoleVoter(core: Core): boolean {
  return core.peers.isAlone && joinPhase(core) !== 'learner';
}

/** Whether the sender's member list may be a newer list of this same cluster. */
function mayHaveNewerList(core: Core, membersRevision?: Revision): boolean {
  return !isSoleVoter(core) && isNewerMemberList(core, membersRevision);
}

/**
 * Whether this node is the only voter and `ip` is one of its observers. An observer that claims to be the
 * leader must be leading another cluster. Following that observer would overwrite this node's log.
 */
function isOwnObserver(core: Core, ip: string): boolean {
  if (!core.registry?.datums.members || !isSoleVoter(core)) return false;
  return pendingMemberEntries(core, ip).every(({ observer }) => observer);
}

/**
 * Yields to the sender of a heartbeat that is missing from a static member list. `checkBeatSender` then rejects
 * the heartbeat. A registry keeps its lists safe by itself, and the Nacos rules allow split brain.
 */
export function noteUnlistedLeader(core: Core, beat: Beat): void {
  const { ip, state } = beat.peer;
  if (core.registry === null && !core.peers.isNacos && state === 'LEADER' && !core.peers.isListed(ip))
    yieldTo(core, { ip, until: core.state.now + promiseMs(core.timing, beat) });
}

/**
 * Applies `checkSender` to the sender of a heartbeat. While this node has promised the current leader not to
 * elect another node, this check also rejects a sender that is not in the member list. Such a sender could be
 * the leader of another cluster that lists this node by mistake.
 */
export function checkBeatSender(core: Core, ip: string, membersRevision?: Revision): void {
  const isAdmitted = checkSender(core, ip, membersRevision);
  if (isOwnObserver(core, ip)) throw unknownPeer(core, ip);
  const mayBeForeign =
    isAdmitted && core.peers.leader !== null && pendingMemberEntries(core, ip).length === 0;
  if (mayBeForeign && isBoundToAnother(core, ip)) throw unknownPeer(core, ip);
}

/**
 * Rejects a heartbeat from another cluster. This node steps down instead if it founded that cluster, and then
 * lost its store (section 4, sole founder).
 */
export function checkCluster(core: Core, beat: Beat): void {
  const isLearner = joinPhase(core) === 'learner';
  const isPromised = isBoundToAnother(core, beat.peer.ip);
  if (core.registry?.checkCluster(beat, { isLearner, isPromised })) stepDown(core);
}

/** Applies `checkSender` to a candidate. The candidate must also be a voter, or have a newer member list. */
export function checkCandidate(core: Core, { peer, preVote, membersRevision }: Vote): void {
  const { ip } = peer;
  const isAdmitted = checkSender(core, ip, membersRevision);
  // Do not remember the term of a pre-vote, because that term may never start.
  checkRejoined(core, preVote === true ? null : peer);
  if (!isAdmitted && !core.peers.isVoter(ip) && !mayHaveNewerList(core, membersRevision))
    throw refusal(core, 'NOT_A_VOTER', `${ip} is not a voter`);
}

function unknownPeer(core: Core, ip: string): RaftError {
  return refusal(core, 'UNKNOWN_PEER', unknownPeerText(ip));
}

/** Rejects a heartbeat if its term already has another leader (D5). */
export function checkSingleLeader(core: Core, { ip, term }: PeerSnapshot): void {
  const known = core.peers.lastLeader;
  if (known?.term !== term || known.ip === ip) return;
  const message = `two leaders in term ${term}: ${known.ip} and ${ip}; a voter's store was lost or modified`;
  throw reportedRefusal(core, 'CONFLICTING_LEADER', message);
}

export function checkTransfer(core: Core, peer: PeerSnapshot): void {
  const { term } = core.self;
  const leader = core.peers.lastLeader;
  const isFromLeader = leader === null || leader.term !== term || leader.ip === peer.ip;
  const isEligible = core.state.now >= core.state.ineligibleUntil && yieldsForMs(core) === 0 && mayLead(core);
  if (peer.term === term && !core.peers.isProtocolLeader && isFromLeader && isEligible) return;
  const message = `${core.self.ip} rejected a leadership transfer from ${peer.ip} in term ${peer.term}`;
  throw refusal(core, 'REFUSED_TRANSFER', message);
}

/** Enters a higher term as a follower, with no vote cast and no known leader (D1). */
export function adoptTerm(core: Core, term: number): void {
  core.state.round = null;
  core.peers.adopt(term);
  scheduleCampaign(core);
}

/** Whether another member than `from` sent this reply (D6). If so, emits an `error` event. */
export function isMisrouted({ peers }: Core, from: string, reply: PeerSnapshot): boolean {
  const sender = peers.isNacos ? undefined : otherSender(from, reply.ip, peers.ips);
  if (sender !== undefined) peers.report(wrongSenderError(from, sender));
  return sender !== undefined;
}

/**
 * Whether to process a reply from the peer `from`. If the reply has a higher term, this node adopts that term
 * and becomes a follower.
 */
export function admitReply(core: Core, from: string, reply: { readonly term: number }): boolean {
  if (!core.peers.contains(from) || joinPhase(core) === 'empty') return false;
  if (reply.term > core.self.term && !core.peers.isNacos) adoptTerm(core, reply.term);
  return true;
}
