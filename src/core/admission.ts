import type { RaftError } from './errors.js';
import type { Vote } from './messages.js';
import type { PeerSnapshot } from './peer.js';
import type { Revision } from './revision.js';
import { adoptTerm, type Core, promisedForMs, refusal, reported } from './state.js';
import { isNews, mayEverCampaign, standings } from './voting-rights.js';

// Decides whose messages count. `core.ts` checks each message here before a role sees it.

/**
 * Refuses a sender that is not a member (D6), and every sender if this peer is not a member itself.
 *
 * While the members change, two peers may hold different lists. So a sender is heard all the same if it knows a newer change
 * than this peer, or if a list that is not yet committed here could make it a member. Example: c was just added and receives
 * the history. The lists in it are older and do not name c, yet c must go on listening.
 *
 * @returns whether the sender is heard although the current list does not name it
 */
export function checkSender(core: Core, ip: string, membersRevision?: Revision): boolean {
  const isStranger = !core.peers.isListed(ip);
  const isHeard =
    (isStranger || !core.peers.isSelfListed) &&
    (isNews(core, membersRevision) || standings(core, ip).length > 0);
  if (isHeard) core.peers.admit(ip);
  if (isStranger && !core.peers.contains(ip)) throw refusalOfStranger(core, ip);
  core.peers.local();
  if (ip === core.self.ip && !core.peers.isNacos)
    throw reported(core, 'DUPLICATE_PEER', `another process uses the ip of this peer: ${ip}`);
  return isStranger && isHeard;
}

/**
 * As `checkSender`, except that a stranger with a newer list may lead another cluster, whose list names this peer by mistake.
 * As long as a promise binds this peer to its own leader, it refuses such a stranger.
 */
export function checkBeatSender(core: Core, ip: string, membersRevision?: Revision): void {
  const isHeard = checkSender(core, ip, membersRevision);
  const mayBeForeign = isHeard && core.peers.leader !== null && standings(core, ip).length === 0;
  if (mayBeForeign && promisedForMs(core, ip, false) > 0) throw refusalOfStranger(core, ip);
}

/** As `checkSender`; and a candidate must be a voter, by this peer's list or by a newer one of its own. */
export function checkCandidate(core: Core, { peer, preVote, membersRevision }: Vote): void {
  const { ip } = peer;
  const isHeard = checkSender(core, ip, membersRevision);
  // The term of a pre-vote may never start.
  checkRejoined(core, preVote === true ? null : peer);
  if (!isHeard && !core.peers.isVoter(ip) && !isNews(core, membersRevision))
    throw refusal(core, 'NOT_A_VOTER', `${ip} does not vote`);
}

function refusalOfStranger(core: Core, ip: string): RaftError {
  return refusal(core, 'UNKNOWN_PEER', `can not find peer: ${ip}`);
}

/** Rejects a request while this node recovers from an empty store, but remembers the term of its `sender`. */
export function checkRejoined(core: Core, sender: PeerSnapshot | null): void {
  if (core.state.rejoin === null) return;
  if (sender !== null) core.state.rejoin.noteTerm(sender);
  const message = `${core.self.ip} recovers from an empty store and takes part in nothing yet`;
  throw refusal(core, 'REJOINING', message);
}

/** Rejects a heartbeat if its term already has another leader (D5). */
export function checkSingleLeader(core: Core, { ip, term }: PeerSnapshot): void {
  const known = core.peers.lastLeader;
  if (known?.term !== term || known.ip === ip) return;
  const message = `two leaders in term ${term}: ${known.ip} and ${ip}; a store of a voter was lost or altered`;
  throw reported(core, 'CONFLICTING_LEADER', message);
}

export function checkTransfer(core: Core, peer: PeerSnapshot): void {
  const { term, state } = core.self;
  const leader = core.peers.lastLeader;
  const isLeaders = leader === null || leader.term !== term || leader.ip === peer.ip;
  const isAble = core.state.now >= core.state.awayUntil && mayEverCampaign(core);
  if (peer.term === term && state !== 'LEADER' && isLeaders && isAble) return;
  const message = `${core.self.ip} does not take over from ${peer.ip} after term ${peer.term}`;
  throw refusal(core, 'REFUSED_TRANSFER', message);
}

/** Whether a reply of `from` counts. If its term is higher, this peer adopts it, and no longer leads or stands for election. */
export function listensTo(core: Core, from: string, reply: { readonly term: number }): boolean {
  if (!core.peers.contains(from) || core.state.rejoin !== null) return false;
  if (reply.term > core.self.term && !core.peers.isNacos) adoptTerm(core, reply.term);
  return true;
}
