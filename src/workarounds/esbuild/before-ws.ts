import { lendRequire } from './lend-require.ts';

export const removeRequire: () => void = lendRequire();
