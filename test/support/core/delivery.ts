import {
  type BeatReply,
  type Output,
  type PeerReply,
  type RaftCore,
  RaftError,
  type RaftReply,
  type RaftRequest,
  type VoteReply,
} from 'raftbeat';
import type { DatumsReply, KeysReply } from '../../../src/core/registry/messages.ts';
import type { Write } from '../../../src/core/registry/writes.ts';

/** Returns the request that an output sends, and the request's recipients. */
export function requestOf(output: Extract<Output, { type: 'send' | 'fetchPeer' }>): {
  readonly to: readonly string[];
  readonly request: RaftRequest;
} {
  if (output.type === 'send') return output;
  const { from, id } = output;
  return { to: [from], request: id === undefined ? { type: 'peer' } : { type: 'peer', id } };
}

/** Runs `input`, and returns the core's rejection instead of throwing it. Failed assertions still throw. */
export function catchRejection<T>(input: () => T): T | RaftError {
  try {
    return input();
  } catch (error) {
    if (error instanceof RaftError && error.code !== 'INTERNAL') return error;
    throw error;
  }
}

/**
 * Passes a request to the core that receives it, and returns the reply or the rejection. Forwarded writes and
 * reads do not go through this function, because the core answers them later, with an output.
 */
export function deliverRequest(core: RaftCore, request: RaftRequest, now: number): RaftReply | RaftError {
  return catchRejection(() => {
    switch (request.type) {
      case 'vote':
        return core.receivedVote(request, now);
      case 'beat':
        return core.receivedBeat(request, now);
      case 'transfer':
        return core.receivedTransfer(request, now);
      case 'keys':
        return core.listKeys(request.at, request.from, now);
      case 'datums':
        return core.listDatums(request.at, request.keys, now);
      default:
        return core.getPeer(now, request.type === 'peer' ? request.id : undefined);
    }
  });
}

/** Passes a reply or a rejection from the node `from` to the core that sent `request`. */
export function deliverReply(
  core: RaftCore,
  from: string,
  request: RaftRequest,
  reply: RaftReply | RaftError,
  now: number,
): void {
  // Writes and reads are forwarded by the node, not by its core, so their replies never reach the core.
  if (request.type === 'writes' || request.type === 'read') return;
  if (reply instanceof RaftError) core.requestFailed(from, request, reply, now);
  else if (request.type === 'vote') core.receivedVoteReply(from, reply as VoteReply, now);
  else if (request.type === 'beat') core.receivedBeatReply(from, reply as BeatReply, now);
  else if (request.type === 'keys') core.receivedKeys(from, request.from, reply as KeysReply, now);
  else if (request.type === 'datums') core.receivedDatums(from, request.keys, reply as DatumsReply, now);
  else core.receivedPeer(from, reply as PeerReply, now);
}

/** Converts a request with forwarded writes into the writes that the leader's core takes. */
export function forwardedWrites({
  process,
  term,
  writes,
}: Extract<RaftRequest, { type: 'writes' }>): readonly Omit<Write, 'id'>[] {
  return writes.map(({ number, ...write }) => ({ ...write, forward: { process, number, term } }));
}
