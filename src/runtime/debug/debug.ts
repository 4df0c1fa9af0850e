import { takeBack } from './before-debug.js';

export { default as createDebug } from 'debug';

takeBack();
