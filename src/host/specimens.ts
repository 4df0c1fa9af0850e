import {
  LeaderElectFinishedEvent,
  LeaderLostEvent,
  MakeLeaderEvent,
  StateChangeEvent,
} from '../core/events.js';
import { RaftPeer } from '../core/peer.js';
import { NO_REVISION } from '../core/revision.js';
import { decodeRequest, decodeVoteReply } from '../wire/decode.js';
import { Fields } from '../wire/fields.js';

/**
 * Returns one object of each shape that exists only during elections, for a host to keep. When V8 collects the last object of a shape, it
 * discards all code that was optimized for it. After a crash it would compile that code again, which takes longer than thousands of elections.
 */
export function specimens(): readonly object[] {
  const peer = new RaftPeer('nobody').snapshot();
  const vote = { type: 'vote', peer, revision: NO_REVISION };
  return [
    new Fields(vote, 'request', 'BAD_REQUEST'),
    decodeRequest(vote),
    decodeRequest({ ...vote, preVote: true, round: 1 }),
    decodeRequest({ ...vote, transfer: true }),
    decodeVoteReply({ ...peer, granted: false, promiseMs: 1 }),
    decodeVoteReply({ ...peer, granted: false, promiseMs: 1, round: 1 }),
    new StateChangeEvent('FOLLOWER', 'CANDIDATE', 1),
    ...[LeaderLostEvent, LeaderElectFinishedEvent, MakeLeaderEvent].map((Event) => new Event(peer, peer)),
  ];
}
