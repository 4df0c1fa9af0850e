import { removeRequire } from './before-debug.ts';

// `debug` must load second. Rolldown would move a re-export of it to the top of the chunk.

import debug from 'debug';

removeRequire();

export const createDebug: typeof debug = debug;
