import { lendRequire } from './lend-require.js';

export const removeRequire: () => void = lendRequire();
