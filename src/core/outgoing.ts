import { RaftError, type RaftErrorCode } from './errors.ts';
import type { RaftRequest } from './messages.ts';
import type { PeerSnapshot } from './peer.ts';
import type { Revision } from './revision.ts';
import type { Core } from './state.ts';
import { MAX_MS } from './timing.ts';
// These functions build and queue what a node sends to its peers.

/** Returns this node's state as it appears in messages. */
export function snapshot(core: Core, now: number = core.state.now): PeerSnapshot {
  core.self.leaderDueMs = toWireMs(core.state.electionDue - now);
  core.self.heartbeatDueMs = toWireMs(core.state.heartbeatDue - now);
  return core.self.snapshot();
}

export function refusal(core: Core, code: RaftErrorCode, message: string): RaftError {
  return new RaftError(code, message, { term: core.self.term, ip: core.self.ip });
}

/** Creates a rejection that needs an operator's attention, and also emits it as an `error` event. */
export function reportedRefusal(core: Core, code: RaftErrorCode, message: string): RaftError {
  const error = refusal(core, code, message);
  core.peers.report(error);
  return error;
}

export function send(core: Core, to: readonly string[], request: RaftRequest): void {
  if (to.length > 0) core.peers.output({ type: 'send', to, request });
}

/**
 * Returns this node's latest revision. Voters compare revisions so that a node with stale data cannot win
 * (D11).
 */
export function lastRevision(core: Core): Revision {
  return core.registry?.datums.last ?? core.revision;
}

/** Rounds and clamps a remaining time for use in a message, because Nacos expects a non-negative integer. */
export function toWireMs(ms: number): number {
  return Math.round(Math.min(Math.max(ms, 0), MAX_MS));
}
