// The decoders accept a message without its optional fields, so they cannot notice that a transport's schema
// lacks one. These checks can, because every release sends certain fields together. Each returns a description
// of the loss, or null.
import type { Beat, BeatReply, RaftRequest, Vote, VoteReply } from '../../core/messages.ts';

/** A default that a schema fills in, such as `round: 0`, counts as absent. */
export function lostFromRequest(request: RaftRequest): string | null {
  // A heartbeat with neither field has the Nacos format. Its sender notices a lost `sentAt` in the reply.
  if (request.type === 'beat' && request.sentAt !== undefined && request.leaderTimeoutMs === undefined)
    return 'request.leaderTimeoutMs is missing, which can cause split brain if the timeouts of the nodes differ';
  if (request.type !== 'vote') return null;
  if (request.preVote !== true) return request.round ? 'request.preVote is missing' : null;
  if (request.round === undefined) return 'request.round is missing';
  return request.revision === undefined ? 'request.revision is missing' : null;
}

/** @param reply a reply to `request` that has been validated */
export function lostFromExchange(request: RaftRequest, reply: unknown): string | null {
  if (request.type === 'beat') return lostFromHeartbeat(request, reply as BeatReply);
  return request.type === 'vote' ? lostFromVote(request, reply as VoteReply) : null;
}

function lostFromHeartbeat(beat: Beat, reply: BeatReply): string | null {
  if (beat.sentAt && !reply.sentAt)
    return 'reply.sentAt is missing, so the leader cannot gain or renew its lease';
  // Only a follower with a registry names its store. An observer may ignore the data of a sole founder.
  const isDataDue = beat.data !== undefined && beat.founder === undefined && typeof reply.store === 'number';
  return isDataDue && !reply.data ? 'reply.data is missing, so writes cannot be replicated' : null;
}

function lostFromVote(vote: Vote, { round, granted, voteFor, promiseMs, state }: VoteReply): string | null {
  if ((round ?? undefined) !== vote.round)
    return `reply.round is ${round} instead of ${vote.round}, so preVote or round was lost or filled in`;
  if (granted && vote.preVote !== true && !voteFor)
    return 'reply.voteFor is missing, so the vote cannot be counted';
  // Only a voter that holds a lease itself makes the successor of a leadership transfer wait.
  const wasIgnored = vote.transfer === true && typeof promiseMs === 'number' && state !== 'LEADER';
  return wasIgnored ? 'request.transfer did not arrive, so a handover can take an election timeout' : null;
}
