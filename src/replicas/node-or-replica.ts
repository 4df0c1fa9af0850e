import type { RaftNode } from '../node/node.ts';
import type { ListenerMethod } from '../runtime/elector.ts';
import type { RaftWarning } from '../runtime/health/warnings.ts';
import type { Replica } from './replica.ts';

/**
 * A node or a replica, for a service that chooses between them at startup. TypeScript cannot call `on`, `once`
 * or `off` on the plain union `RaftNode | Replica`, so use this type instead.
 *
 * @example
 * ```ts
 * import { fromEnv } from 'raftbeat/env';
 * import { inMemory, type NodeOrReplica, Replica } from 'raftbeat/replicas';
 *
 * const isDevelopment = process.env.NODE_ENV === 'development';
 * const raft: NodeOrReplica = isDevelopment ? new Replica({ record: inMemory() }) : fromEnv();
 * raft.on('makeLeader', ({ leader }) => console.log('leader:', leader.ip));
 * await raft.start();
 * ```
 */
export type NodeOrReplica = (RaftNode | Replica) & {
  /** Adds a listener for an election event, `warning` or `error`. It may be async, but is not awaited. */
  readonly on: SharedListenerMethod;
  /** Adds a listener that is removed after its first call. */
  readonly once: SharedListenerMethod;
  /** Removes a listener. */
  readonly off: SharedListenerMethod;
};

interface SharedListenerMethod extends ListenerMethod<NodeOrReplica> {
  // biome-ignore lint/suspicious/noExplicitAny: see `Listener` in core/emitter.ts
  (name: 'warning', listener: (warning: RaftWarning) => any): NodeOrReplica;
}
