import { becomeFollower, nextDue, tickFollower } from './follower.js';
import { beat } from './leader.js';
import type { Vote, VoteReply } from './messages.js';
import { type Core, type Elections, scheduleCampaign } from './state.js';
import { answerPreVote, answerVote } from './voter.js';
import { applyMembers } from './voting-rights.js';

/** The default election rules (section 3). Their counterpart is `nacos/elections.ts`. */
export const RAFTBEAT_ELECTIONS: Elections = {
  start(core: Core): void {
    const { now, promise, durable, rejoin } = core.state;
    core.peers.fixMembers();
    applyMembers(core);
    rejoin?.start(now);
    // A promise made before the restart may still back a leader's lease (D15).
    if (!core.peers.isAlone) promise.until = now + Math.max(core.timing.leaderTimeoutMs, durable.promisedMs);
    scheduleCampaign(core);
  },

  tick(core: Core): void {
    if (core.self.state !== 'LEADER') tickFollower(core);
    else if (core.state.now >= core.state.heartbeatDue) beat(core);
  },

  nextDeadline(core: Core): number {
    if (core.self.state !== 'LEADER') return nextDue(core);
    return Math.min(core.state.heartbeatDue, core.state.lease.stepDownDue);
  },

  retryDue(core: Core): number {
    return core.timeouts.retryAfter(core.state.now);
  },

  answerVote(core: Core, vote: Vote): VoteReply {
    return vote.preVote === true ? answerPreVote(core, vote) : answerVote(core, vote);
  },

  becomeFollower,
};
