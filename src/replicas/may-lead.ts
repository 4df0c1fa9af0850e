import { HiddenGetter } from '../runtime/hidden-getter.js';

/** False on a `Replica` with priority 0, and true on any other. Nodes and groups do not define this getter. */
export const MAY_LEAD: HiddenGetter<boolean | undefined> = new HiddenGetter('may lead');
