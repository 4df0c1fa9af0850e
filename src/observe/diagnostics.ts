/** @module raftbeat/diagnostics */

import { channel } from 'node:diagnostics_channel';
import type { RaftNode, RaftNodeEvents } from '../node/node.ts';
import { HAS_SUBSCRIBERS } from '../runtime/reporting/listeners.ts';

/** A message on a channel. Use `DiagnosticsMessage<Replica>` for a replica's events. */
export interface DiagnosticsMessage<Node = RaftNode> {
  readonly node: Node;
  /** The event payload. */
  readonly event: unknown;
}

/** A `RaftNode` or a `Replica`. */
export interface DiagnosticsSource {
  on(name: keyof RaftNodeEvents, listener: (event: unknown) => void): unknown;
  off(name: keyof RaftNodeEvents, listener: (event: unknown) => void): unknown;
}

const NAMES: Readonly<Record<keyof RaftNodeEvents, true>> = {
  stateChange: true,
  leaderLost: true,
  leaderElectFinished: true,
  makeLeader: true,
  nacosDatum: true,
  warning: true,
  error: true,
};

/**
 * Publishes every event of `node` on the `node:diagnostics_channel` channel `raftbeat:<event>`, so
 * that monitoring tools can subscribe without a reference to the node. The overhead without
 * subscribers is negligible. A node without a logger or listeners still prints its errors and
 * warnings to stderr, unless their channel has a subscriber.
 *
 * @returns a function that stops publishing
 */
export function publishDiagnostics(node: DiagnosticsSource): () => void {
  const ends = Object.keys(NAMES).map((name) => publish(node, name as keyof RaftNodeEvents));
  return () => {
    for (const end of ends) end();
  };
}

function publish(node: DiagnosticsSource, name: keyof RaftNodeEvents): () => void {
  const events = channel(`raftbeat:${name}`);
  const listener = (event: unknown): void => {
    if (events.hasSubscribers)
      events.publish({ node, event } satisfies DiagnosticsMessage<DiagnosticsSource>);
  };
  HAS_SUBSCRIBERS.define(listener, () => events.hasSubscribers);
  node.on(name, listener);
  return () => node.off(name, listener);
}
