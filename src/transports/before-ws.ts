import { lendRequire } from '../runtime/debug/lend-require.js';

export const removeRequire: () => void = lendRequire();
