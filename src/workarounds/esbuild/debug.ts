import { removeRequire } from './before-debug.js';

export { default as createDebug } from 'debug';

removeRequire();
