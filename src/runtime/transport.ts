import type { RaftError } from '../core/errors.ts';
import type { RaftRequest } from '../core/messages.ts';
import type { RaftReply } from '../wire/replies.ts';
import type { RaftWarning } from './health/warnings.ts';

/**
 * Validates and handles an inbound request. Never rejects: errors are returned as an `ErrorReply`.
 *
 * @param from identifies the sender in logs
 * @param gone abort this if the sender disconnects before the reply. Only `releaseOnDisconnect` needs it;
 *   omit it if the transport cannot detect disconnects
 */
export type Receive = (request: unknown, from: string, gone?: AbortSignal) => Promise<RaftReply>;

/** Options for `Transport.request`. */
export interface RequestOptions {
  /** Aborted when the reply is no longer needed. */
  readonly signal: AbortSignal;
}

/** Options for `Transport.broadcast`. */
export interface BroadcastOptions extends RequestOptions {
  /**
   * Call this for each reply, including error replies, until `signal` is aborted. `from` must be the id of the
   * peer that replied, because the lease depends on it. Peers that do not reply need no call.
   */
  readonly answered: (from: string, reply: unknown) => void;
}

/**
 * Carries requests and replies between nodes, as opaque JSON objects. A transport may drop, delay, duplicate
 * or reorder messages. The node validates everything it receives, and retries by itself.
 *
 * A copy of a heartbeat that arrives a heartbeat interval after the original is rejected. Nodes remember only
 * the last 256 heartbeats, so on a queue that redelivers, let messages expire.
 *
 * For a bus that can only publish and subscribe, use `PubSubTransport` from `raftbeat/pubsub`.
 */
export interface Transport {
  /**
   * The maximum size of a request or reply, in bytes of JSON. Data is split across messages to fit, and
   * `publish` rejects a value that does not fit in one message. Use the same limit on all nodes, set it before
   * you create the node, and subtract what your own envelope adds.
   *
   * @default no limit
   */
  readonly maxRequestBytes?: number | undefined;

  /** @internal Whether all nodes share one process, as in tests. */
  readonly inProcess?: boolean;

  /** Throws if `ip` is not a valid address for this transport. The message should show the expected form. */
  checkPeer?(ip: string): void;

  /**
   * Starts accepting requests for the node `local`, and passes each one to `receive`. A transport that wraps
   * another should forward all four arguments.
   *
   * If you wrap a bus, forward `warn` unchanged. The node finds the bus by that function, and can then tell a
   * broken link from dead peers. If you later replace the bus, health gives no recovery advice until the node restarts.
   *
   * @param failed reports a failure that needs an operator; the node emits it as `error`
   * @param warn reports a problem that does not stop the transport; the node emits it as `warning`
   * @throws if the transport cannot listen on this address
   */
  start(
    local: string,
    receive: Receive,
    failed?: (error: RaftError) => void,
    warn?: (warning: RaftWarning) => void,
  ): Promise<void>;

  /**
   * Sends a request to `to` and resolves with the reply, even if it is an error reply. No timeout is needed,
   * because the node aborts `signal`. The node reports any rejection but a `RaftError` as `UNREACHABLE`, with
   * that error as its `cause`.
   *
   * Node ids are case-insensitive, so `to` can differ in case from the `local` that the peer passed to `start`.
   * If you use ids as topics or keys, convert both to lower case.
   *
   * @throws when `signal` is aborted, or as soon as it is clear that no reply will arrive
   */
  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown>;

  /**
   * Sends one message to all of `to`, for media that support it. The leader uses this for heartbeats without
   * data. Each peer replies individually.
   *
   * Deliver it to no other node. A node that gets heartbeats from a leader that it does not list neither leads nor
   * votes. If the medium reaches everyone, send `to` with the message, and let the other receivers drop it.
   */
  broadcast?(to: readonly string[], request: RaftRequest, options: BroadcastOptions): void;

  /**
   * Stops accepting requests and closes all connections. Outbound requests have already been aborted. Also
   * called after a failed `start`. The transport must be able to start again.
   */
  stop(): Promise<void>;
}
