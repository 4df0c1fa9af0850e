// Tells a node whether its transport serves clients without authentication.
//
// An application may wrap the transport, and a wrapper would not forward a flag. The transport therefore lists
// the node's id in a set that all copies of the package share.

const KEY = Symbol.for('raftbeat: open endpoints');

const shared = globalThis as { [KEY]?: Set<{ readonly ip: string }> };

/** Lists the node `ip` as open to any client, until the returned function is called. */
export function declareOpen(ip: string): () => void {
  const endpoint = { ip };
  shared[KEY] ??= new Set();
  shared[KEY].add(endpoint);
  return () => void shared[KEY]?.delete(endpoint);
}

export function isOpen(ip: string): boolean {
  for (const endpoint of shared[KEY] ?? []) if (endpoint.ip === ip) return true;
  return false;
}
