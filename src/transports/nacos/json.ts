import type { PeerSnapshot } from '../../core/peer.ts';

/**
 * Serializes `value` so that URL decoding leaves it unchanged, because Nacos decodes most bodies once or
 * twice before parsing them. `%` and `+` are escaped in strings, and `+` is dropped from exponents.
 */
export function urlProofJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(/"(?:[^"\\]|\\.)*"|\+/g, (part) =>
    part === '+' ? '' : part.replaceAll('%', '\\u0025').replaceAll('+', '\\u002b'),
  );
}

/**
 * Formats a node's state like Nacos 1.3.2: the same field order, integer times, and no `voteFor` field until
 * the node has voted.
 */
export function wirePeer(peer: PeerSnapshot): object {
  const { ip, voteFor, term, leaderDueMs, heartbeatDueMs, state } = peer;
  return {
    ip,
    ...(voteFor === null ? {} : { voteFor }),
    term,
    leaderDueMs: Math.round(leaderDueMs),
    heartbeatDueMs: Math.round(heartbeatDueMs),
    state,
  };
}

/** Extracts a node's state without validating it. */
export function peerFields(raw: unknown): Readonly<Record<string, unknown>> {
  const {
    ip,
    voteFor = null,
    term,
    leaderDueMs,
    heartbeatDueMs,
    state,
  } = (raw ?? {}) as Readonly<Record<string, unknown>>;
  // A restarted Nacos server sends an empty string as `voteFor` until it has voted.
  return { ip, voteFor: voteFor === '' ? null : voteFor, term, leaderDueMs, heartbeatDueMs, state };
}
