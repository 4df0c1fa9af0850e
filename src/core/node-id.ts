// One node id has several spellings: host names may differ in case and in a trailing dot, `é` may be one code
// point or two, and an IPv6 address may have brackets. Ids are normalized as they enter through options,
// public methods, messages and the store. The normal form is the spelling in this node's configuration; see
// `RaftPeerSet.spelled`. Normalized ids can be compared with `===`.
//
// The functions in this file are for ids that are not normalized yet, and for code that has no peer set, such
// as transports and stores.

/** Matches ids that need no normalization. Most ids match. */
const PLAIN = /^[a-z\d:_-]+(?:\.[a-z\d_-][a-z\d:_-]*)*$/;

/** Returns a lookup key shared by all spellings of a node id. It is not necessarily a valid address. */
export function nodeIdKey(ip: string): string {
  if (PLAIN.test(ip)) return ip;
  const bare = ip.replace(/^\[(.*)\](?=:\d+$|$)/, '$1').replace(/(?<=.)\.(?=:\d+$|$)/, '');
  return bare.toLowerCase().normalize();
}

export function isSameNodeId(a: string, b: string): boolean {
  return a === b || nodeIdKey(a) === nodeIdKey(b);
}

/**
 * Finds a node in a list whose ids are not normalized. For example, a replicated member list is not
 * normalized, because it must be identical on all nodes.
 */
export function findMember<Entry extends { readonly ip: string }>(
  members: readonly Entry[],
  ip: string,
): Entry | undefined {
  return members.find((member) => isSameNodeId(member.ip, ip));
}
