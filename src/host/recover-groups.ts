import type { StoredState } from '../core/outputs.ts';
import { emptyStore, recover } from '../runtime/store/recovery.ts';
import { forgetVoters } from '../runtime/store/stored-voters.ts';
import type { GroupStore } from './group-store.ts';

/**
 * Does what `recoverCluster` does, for all groups of a `RaftHost`. The groups continue from the store of the
 * host `ip`, with the members given in the host's options. If a group was stored only on the lost hosts, it
 * starts from scratch, so its fencing tokens also restart.
 *
 * @returns the new contents of the store, by group name
 * @throws RaftError `BAD_TARGET` if the store is empty, `STORE_IN_USE`, or any other store error; safe to
 *   retry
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
    await forgetVoters(store);
    return states;
  } finally {
    await store.close();
  }
}
