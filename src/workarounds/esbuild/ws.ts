import { removeRequire } from './before-ws.ts';

// ws 7 has no named exports, so importing one would fail before its version is checked.
export * as ws from 'ws';

removeRequire();
