import type { Live } from './live.ts';
import { leaderOf } from './picture.ts';
import type { Action } from './run.ts';

/**
 * Returns the text of the current tour step. The tour keeps no state of its own, because a link or the slider
 * can jump to any point in the run.
 */
export function tourText(live: Live): string {
  const { picture, run } = live;
  const stop = run.actions.findLast((action) => pausesLeader(action, live));
  const stopped = picture.peers.find(({ ip }) => ip === stop?.target);
  if (stopped === undefined || stopped.mode === 'down' || (stopped.isLeader && !stopped.isPaused))
    return 'Tour, 1 of 5: Press Pause node to freeze the leader, as a long GC pause would.';
  const { ip, isLeader, isPaused } = stopped;
  if (isLeader)
    return `Tour, 2 of 5: Watch ${ip}'s lease (green arc) expire. No other node can lead until it does.`;
  if (!isPaused) return `Tour, 5 of 5: isLeader() is false on ${ip}, and has been since its lease expired.`;
  const leader = leaderOf(picture);
  if (leader === null) return 'Tour, 3 of 5: Watch a follower start an election and collect votes.';
  return (
    `Tour, 4 of 5: ${leader.ip} won with ${leader.votes} of ${picture.peers.length} votes. ` +
    `Press Resume node to wake ${ip}.`
  );
}

function pausesLeader({ verb, target, at }: Action, { cluster }: Live): boolean {
  return verb === 'stop' && cluster.spans.get(target)?.findLast(({ from }) => from <= at)?.mode === 'leads';
}
