import { scheduleCampaign, scheduleRetry } from './election-timer.js';
import { becomeFollower, nextDue, tickFollower } from './follower.js';
import { startJoining } from './joining/joining.js';
import { changeDue, tickLeader } from './leader.js';
import type { Vote, VoteReply } from './messages.js';
import { beginStartupWait } from './promise.js';
import type { Core, Elections } from './state.js';
import { answerPreVote, answerVote } from './voter.js';
import { applyMembers } from './voting-rights.js';

/** The default election rules (section 3). Their counterpart is `nacos/elections.ts`. */
export const RAFTBEAT_ELECTIONS: Elections = {
  start(core: Core): void {
    core.peers.fixMembers();
    applyMembers(core);
    startJoining(core);
    beginStartupWait(core);
    scheduleCampaign(core);
  },

  tick(core: Core): void {
    if (!core.peers.isProtocolLeader) tickFollower(core);
    else tickLeader(core);
  },

  nextDeadline(core: Core): number {
    if (!core.peers.isProtocolLeader) return nextDue(core);
    return Math.min(core.state.heartbeatDue, core.state.lease.stepDownDue, changeDue(core));
  },

  scheduleRetry,

  answerVote(core: Core, vote: Vote): VoteReply {
    return vote.preVote === true ? answerPreVote(core, vote) : answerVote(core, vote);
  },

  becomeFollower,
};
