// biome-ignore-all assist/source/organizeImports: `before-debug.ts` must run first
import { takeBack } from './before-debug.js';
import debug from 'debug';

takeBack();

// Not a re-export: a bundler would skip this file then, and with it the lent `require`.
export const createDebug: typeof debug = debug;
