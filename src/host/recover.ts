import { RaftError } from '../core/errors.js';
import type { StoredState } from '../core/outputs.js';
import type { RaftStore } from '../runtime/store/store.js';
import type { GroupStore } from './group-store.js';
import { type Recovery, recover } from './recovery.js';

/**
 * Recovers a cluster that has lost its majority for good: it goes on from the store of `ip`, which must not be running. With a
 * registry `ip` becomes the only member, and you add others then. Without one, the members are those in the options. Data that
 * only lost peers had is lost. Terms, fencing tokens and timestamps continue from the time of day, far above all earlier ones.
 *
 * The danger: none of the other peers may run now, or ever again with its present store. They could elect a leader of their
 * own.
 *
 * @returns the new content of the store
 * @throws RaftError `BAD_TARGET` if the store is empty, `STORE_IN_USE`, or any error of the store; safe to repeat
 */
export async function recoverCluster(store: RaftStore, ip: string): Promise<Recovery> {
  const stored = await store.open(ip);
  try {
    if (stored === null) throw emptyStore(ip);
    const recovery = recover(ip, stored, Date.now(), stored.data);
    const { state, base } = recovery;
    await (base === undefined ? store.save(state) : store.save(state, { base }));
    return recovery;
  } finally {
    await store.close();
  }
}

/**
 * The same for all groups of a `RaftHost`: they go on from the store of `ip`, with the members in the options. A group that
 * only the lost hosts knew begins anew, and so do its fencing tokens.
 *
 * @returns the new content of the store, by the names of the groups
 * @throws RaftError as {@link recoverCluster}
 */
export async function recoverGroups(
  store: GroupStore,
  ip: string,
): Promise<ReadonlyMap<string, StoredState>> {
  const stored = await store.open(ip);
  try {
    if (stored.size === 0) throw emptyStore(ip);
    const now = Date.now();
    const states = new Map([...stored].map(([name, state]) => [name, recover(ip, state, now).state]));
    await store.save(states);
    return states;
  } finally {
    await store.close();
  }
}

function emptyStore(ip: string): RaftError {
  return new RaftError('BAD_TARGET', `the store of ${ip} is empty: it cannot go on from there`);
}
