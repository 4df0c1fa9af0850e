import { emptyStore, type Recovery, recover } from '../runtime/store/recovery.ts';
import type { RaftStore } from '../runtime/store/store.ts';
import { forgetVoters } from '../runtime/store/stored-voters.ts';

/**
 * Recovers a cluster that has permanently lost its quorum, using the store of the stopped node `ip`. With a
 * registry, `ip` becomes the only member, and you then add the other nodes. Without a registry, the
 * membership comes from the node's options. Data held only by the lost nodes is gone. Terms, fencing tokens
 * and timestamps continue from the wall-clock time, far above all earlier values. The results of scheduled runs that
 * this node has yet to record stay in its store.
 *
 * All other nodes must be stopped, and must never restart with their old stores. Otherwise they could elect a
 * second leader.
 *
 * @returns the new contents of the store
 * @throws RaftError `BAD_TARGET` if the store is empty, `STORE_IN_USE`, or any other store error; safe to
 *   retry
 */
export async function recoverCluster(store: RaftStore, ip: string): Promise<Recovery> {
  const stored = await store.open(ip);
  try {
    if (stored === null) throw emptyStore(ip);
    const recovery = recover(ip, stored, Date.now(), stored.data);
    const { state, base } = recovery;
    await (base === undefined ? store.save(state) : store.save(state, { base }));
    await forgetVoters(store);
    return recovery;
  } finally {
    await store.close();
  }
}
