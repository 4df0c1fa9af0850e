import { HiddenGetter } from '../runtime/hidden-getter.js';

/** A replica defines this on its inner node, so that the node's messages can name the replica. */
export const REPLICA_LABEL: HiddenGetter<string> = new HiddenGetter('replica label');
