import { checkOption } from '../core/errors.js';
import type { MembersRequest } from '../core/messages.js';
import { findMember } from '../core/spelling.js';
import type { RaftNode } from '../node/node.js';
import { createDebug } from '../runtime/debug/debug.js';
import type { LeaderContext, WaitOptions } from '../runtime/jobs/job-runner.js';
import { reasonOf } from '../runtime/reason.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { type Discovery, STALLED_AFTER_MS } from './discovery.js';

const debug = createDebug('raftbeat:discovery');

/** The options of {@link follow}. */
export interface FollowOptions extends WaitOptions {
  /**
   * After how many ms a member is removed that is no longer found. More than 0. That nobody finds a peer does not prove that it is gone, so
   * choose a longer time than any restart takes.
   *
   * @default members are never removed
   */
  readonly removeAfterMs?: number;
}

/**
 * Changes the members of a cluster with a registry to match the peers that are found, until the node stops or `signal` is aborted. The leader
 * adds new peers, gives them a vote when they have caught up, and removes those that are away for too long, one change at a time. Start new
 * peers with `members: []`. A change that fails is tried again after the next look.
 *
 * @throws RaftError `BAD_OPTION`; `NOT_RUNNING` if the discovery is closed while this peer leads
 */
export async function follow(
  raft: RaftNode,
  discovery: Discovery,
  { signal, removeAfterMs = Infinity, ...unknown }: FollowOptions = {},
): Promise<void> {
  checkUnknownOptions('follow', unknown);
  const isWait = typeof removeAfterMs === 'number' && removeAfterMs > 0;
  checkOption('removeAfterMs', isWait, 'a number above 0', removeAfterMs);
  const lead = async ({ signal: over }: LeaderContext): Promise<void> => {
    const lastFound = new Map<string, number>();
    const warnAt = new Map<string, number>();
    while (!over.aborted) {
      const changes = wanted(raft, discovery, lastFound, removeAfterMs);
      if (await changeOne(raft, changes, warnAt)) continue;
      await discovery.nextLook({ signal: over }).catch((error: unknown) => {
        if (!over.aborted) throw error;
      });
    }
  };
  await raft.whileLeader(lead, signal === undefined ? {} : { signal });
}

/** A change of the members, named after the method of the node that makes it. */
type Change = Pick<MembersRequest, 'action' | 'ip'>;

/** Returns the remaining changes, the most urgent first. All members count as found when this leadership begins. */
function wanted(
  { ip: self, members }: RaftNode,
  discovery: Discovery,
  lastFound: Map<string, number>,
  removeAfterMs: number,
): readonly Change[] {
  const now = performance.now();
  const peers = discovery.peers.map((peer) => ({ ...peer, ip: findMember(members, peer.ip)?.ip ?? peer.ip }));
  const voters = new Set(peers.flatMap(({ ip, observer }) => (observer === true ? [] : [ip])));
  const found = new Set(peers.map(({ ip }) => ip));
  for (const { ip } of members) if (found.has(ip) || !lastFound.has(ip)) lastFound.set(ip, now);
  const isAway = (ip: string): boolean => ip !== self && now - (lastFound.get(ip) ?? now) >= removeAfterMs;
  const ready = members.filter(({ ip, observer }) => observer && voters.has(ip));
  const fresh = peers.filter(({ ip }) => !members.some((member) => member.ip === ip));
  const gone = members.filter(({ ip }) => isAway(ip));
  return [
    ...ready.map(({ ip }) => ({ action: 'promote', ip }) as const),
    ...fresh.map(({ ip }) => ({ action: 'addPeer', ip }) as const),
    ...gone.map(({ ip }) => ({ action: 'removePeer', ip }) as const),
  ];
}

/**
 * Tries the changes in order until one succeeds, and returns whether one did.
 *
 * @param warnAt when to warn about each change that keeps failing
 */
async function changeOne(
  raft: RaftNode,
  changes: readonly Change[],
  warnAt: Map<string, number>,
): Promise<boolean> {
  const calls = new Map(changes.map((change) => [`${change.action}("${change.ip}")`, change]));
  for (const call of warnAt.keys()) if (!calls.has(call)) warnAt.delete(call);
  for (const [call, { action, ip }] of calls) {
    try {
      await raft[action](ip);
      debug('%s', call);
      return true;
    } catch (error) {
      debug('%s: %s', call, reasonOf(error));
      const due = warnAt.get(call) ?? performance.now() + STALLED_AFTER_MS;
      const isDue = performance.now() >= due;
      warnAt.set(call, isDue ? Infinity : due);
      if (isDue)
        raft.emit('warning', {
          code: 'DISCOVERY_STALLED',
          message: `${call} keeps failing: ${reasonOf(error)}`,
        });
    }
  }
  return false;
}
