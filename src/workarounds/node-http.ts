/**
 * `node:http`, loaded without an import. An import evaluates every export of the module, and its `WebSocket` loads
 * undici, which would add a third to the import time of a node.
 */
export const http: typeof import('node:http') = process.getBuiltinModule('node:http');

const internal = process.getBuiltinModule('node:_http_client') as Partial<typeof http> | undefined;

/**
 * Node's own request class. global-agent, nock and msw replace `http.request`, and the mocks also replace
 * `http.ClientRequest`. They would send heartbeats to a proxy or block them, and bypass the TLS of our agent.
 */
export const UnpatchedRequest: typeof http.ClientRequest = internal?.ClientRequest ?? http.ClientRequest;
