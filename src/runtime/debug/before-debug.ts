import { lendRequire } from './lend-require.js';

export const takeBack: () => void = lendRequire();
