import { HiddenGetter } from '../runtime/hidden-getter.js';

/**
 * The name of a `Replica`. The replica defines this getter on the `RaftNode` that it wraps, so that the
 * node's messages can name the replica.
 */
export const REPLICA_LABEL: HiddenGetter<string> = new HiddenGetter('replica label');
