import { checkOption, RaftError } from '../core/errors.ts';
import type { MembersRequest } from '../core/messages.ts';
import { findMember } from '../core/node-id.ts';
import type { RaftNode } from '../node/node.ts';
import type { LeaderContext, WaitOptions } from '../runtime/jobs/job-runner.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { reasonOf } from '../runtime/reason.ts';
import { Waiters } from '../runtime/waiters.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import { DeadVoterWatch } from './dead-voters.ts';
import { type Discovery, STALLED_AFTER_MS } from './discovery.ts';

const debug = createDebug('raftbeat:discovery');

/** Options for {@link follow}. */
export interface FollowOptions extends WaitOptions {
  /**
   * How long a member must be missing from lookups before it is removed, in ms. Must be positive. A
   * restarting node may disappear from lookups too, so choose a value well above your longest restart.
   *
   * @default members are never removed
   */
  readonly removeAfterMs?: number;
}

/**
 * Keeps the membership in sync with `discovery` until the node stops or `signal` is aborted. Requires the
 * registry. The leader adds new peers, promotes them after they have caught up, and removes members according
 * to `removeAfterMs`. It makes one change at a time. Start new nodes with `members: []`. They get
 * priority 1. A leader never removes itself.
 *
 * A failed change is retried after each lookup. If it still fails after 30 s, the node emits a
 * `DISCOVERY_STALLED` warning. It also does so if a voter has been down for five minutes, or sooner if two
 * are down or another is promoted meanwhile.
 *
 * @throws RaftError `BAD_OPTION`; `NOT_RUNNING` if the discovery is closed while this node is the leader
 */
export async function follow(
  raft: RaftNode,
  discovery: Discovery,
  options: FollowOptions = {},
): Promise<void> {
  checkUnknownOptions('follow', options, ['signal', 'removeAfterMs']);
  const { signal, removeAfterMs = Infinity } = options;
  const isDuration = typeof removeAfterMs === 'number' && removeAfterMs > 0;
  checkOption('removeAfterMs', isDuration, 'a positive number', removeAfterMs);
  const lead = async ({ signal: leadership }: LeaderContext): Promise<void> => {
    const lastFound = new Map<string, number>();
    const warnAt = new Map<string, number>();
    const deadVoters = new DeadVoterWatch(raft, discovery);
    while (!leadership.aborted) {
      const changes = pendingChanges(raft, discovery, lastFound, removeAfterMs);
      const applied = await applyFirst(raft, changes, warnAt, leadership);
      if (applied?.action === 'promote') deadVoters.onPromoted(applied.ip);
      if (applied !== null) continue;
      if (!leadership.aborted) deadVoters.check();
      await discovery.nextLook({ signal: leadership }).catch((error: unknown) => {
        if (!leadership.aborted) throw error;
      });
    }
  };
  // `lead` throws only if the discovery is closed, which no retry can repair.
  await raft.whileLeader(lead, {
    name: 'raftbeat/discovery',
    retry: false,
    ...(signal !== undefined && { signal }),
  });
}

/** A membership change; `action` is the `RaftNode` method to call. */
type Change = Pick<MembersRequest, 'action' | 'ip'>;

/**
 * Returns the pending membership changes, most urgent first. A member is due for removal once it has been
 * missing from lookups for `removeAfterMs`. After a leader change, the new leader restarts this countdown for
 * every member.
 */
function pendingChanges(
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
  const isExpired = (ip: string): boolean => ip !== self && now - (lastFound.get(ip) ?? now) >= removeAfterMs;
  const ready = members.filter(({ ip, observer }) => observer && voters.has(ip));
  const fresh = peers.filter(({ ip }) => !members.some((member) => member.ip === ip));
  const gone = members.filter(({ ip }) => isExpired(ip));
  return [
    ...ready.map(({ ip }) => ({ action: 'promote', ip }) as const),
    ...fresh.map(({ ip }) => ({ action: 'addPeer', ip }) as const),
    ...gone.map(({ ip }) => ({ action: 'removePeer', ip }) as const),
  ];
}

/**
 * Promotes an observer to a voter. If the observer has lost its store since it was added, this function
 * instead removes the observer and adds it again. A later call then promotes it.
 */
async function promote(raft: RaftNode, ip: string, signal: AbortSignal): Promise<void> {
  try {
    await raft.promote(ip);
  } catch (error) {
    const member = findMember(raft.members, ip);
    if (!(error instanceof RaftError && error.code === 'BAD_TARGET') || !member?.observer) throw error;
    signal.throwIfAborted();
    await raft.removePeer(ip);
    await raft.addPeer(ip, { priority: member.priority });
  }
}

/**
 * Tries the changes in order until one succeeds, and returns that change. Returns null if none succeeds, or as
 * soon as `signal` is aborted.
 *
 * @param warnAt for each change that keeps failing, the time at which to emit a warning
 */
async function applyFirst(
  raft: RaftNode,
  changes: readonly Change[],
  warnAt: Map<string, number>,
  signal: AbortSignal,
): Promise<Change | null> {
  const calls = new Map(changes.map((change) => [`${change.action}("${change.ip}")`, change]));
  for (const call of warnAt.keys()) if (!calls.has(call)) warnAt.delete(call);
  for (const [call, { action, ip }] of calls) {
    try {
      await untilAborted(action === 'promote' ? promote(raft, ip, signal) : raft[action](ip), signal);
      debug('%s', call);
      return { action, ip };
    } catch (error) {
      if (signal.aborted) return null;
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
  return null;
}

/**
 * Waits for `change`, but rejects as soon as `signal` is aborted, so that a peer that does not respond cannot
 * delay a handover. The change itself cannot be canceled, and may still take effect.
 */
async function untilAborted(change: Promise<void>, signal: AbortSignal): Promise<void> {
  const abort = new Waiters<void>();
  try {
    await Promise.race([change, abort.next(signal)]);
  } finally {
    abort.resolveAll();
  }
}
