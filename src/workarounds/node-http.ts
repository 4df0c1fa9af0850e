/**
 * `node:http`, loaded without an import. An import evaluates every export of the module, and its `WebSocket` loads
 * undici, which would add a third to the import time of a node.
 */
export const http: typeof import('node:http') = process.getBuiltinModule('node:http');
