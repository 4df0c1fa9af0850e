import { lendRequire } from '../runtime/debug/lend-require.js';

export const takeBack: () => void = lendRequire();
