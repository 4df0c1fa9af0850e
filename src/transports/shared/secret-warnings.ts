import type { RaftWarning } from '../../runtime/health/warnings.ts';

/**
 * The warnings about each list that `secretsFromEnv()` has returned. The transport that is given a list emits
 * them, so a node hears only about the variables that it uses, whether or not `fromEnv` created it.
 */
export const SECRET_WARNINGS: WeakMap<object, readonly RaftWarning[]> = new WeakMap();
