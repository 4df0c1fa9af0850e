/** @module raftbeat/diagnostics */

import { channel } from 'node:diagnostics_channel';
import type { RaftNode, RaftNodeEvents } from '../node/node.js';

/** A message on a channel. Use `DiagnosticsMessage<Replica>` for a replica's events. */
export interface DiagnosticsMessage<Node = RaftNode> {
  readonly node: Node;
  /** The argument of the event's listeners. */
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
 * Publishes each event of `node` on the channel `raftbeat:<event>` of `node:diagnostics_channel`, so that a tool can watch a process without
 * access to its nodes. A channel without subscribers costs almost nothing.
 *
 * @returns a function that ends this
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
  node.on(name, listener);
  return () => node.off(name, listener);
}
