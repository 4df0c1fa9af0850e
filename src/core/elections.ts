import { scheduleCampaign, scheduleRetry } from './election-timer.ts';
import { becomeFollower, nextDue, tickFollower } from './follower.ts';
import { startJoining } from './joining/joining.ts';
import { changeDue, tickLeader } from './leader.ts';
import type { Vote, VoteReply } from './messages.ts';
import { beginStartupWait } from './promise.ts';
import type { Core, Elections } from './state.ts';
import { answerPreVote, answerVote } from './voter.ts';
import { applyMembers } from './voting-rights.ts';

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
