import type { RaftError } from '../core/errors.js';
import type { RaftRequest } from '../core/messages.js';
import type { RaftReply } from '../wire/replies.js';
import type { RaftWarning } from './health/warnings.js';

/**
 * Handles one inbound request, and checks it completely. Never rejects: a refusal is an `ErrorReply`.
 *
 * @param from a name of the sender, for logs only
 * @param gone aborted if the sender disconnects before its answer. `releaseOnDisconnect` needs it; leave it out if you cannot notice that
 */
export type Receive = (request: unknown, from: string, gone?: AbortSignal) => Promise<RaftReply>;

/** Options of one outbound request. */
export interface RequestOptions {
  /** Aborted when nobody waits for the answer any more. */
  readonly signal: AbortSignal;
}

/** Options of one publication. */
export interface BroadcastOptions extends RequestOptions {
  /**
   * Must be called with each answer, refusals included, and with the ip of the peer that gave it. A lease depends on that ip. Peers that
   * do not answer are left out.
   */
  readonly answered: (from: string, reply: unknown) => void;
}

/**
 * Carries requests between peers. Requests and replies are plain JSON objects. A transport need not look into them, and may lose,
 * delay, repeat and reorder them. The caller checks what it returns.
 */
export interface Transport {
  /** The longest request that it can carry, in bytes. `publish` refuses values that are longer. @default no limit */
  readonly maxRequestBytes?: number | undefined;

  /** @internal Whether all nodes share one process, as in tests. */
  readonly inProcess?: boolean;

  /** Throws if this transport can never reach a peer named `ip`. The message says what to write instead. */
  checkPeer?(ip: string): void;

  /**
   * Starts to serve requests to the peer `local`, and passes each of them to `receive`.
   *
   * @param failed must be called with a problem that somebody has to solve before the transport works again; the node emits it as `error`
   * @param warn may be called at any time with a problem that does not stop the transport; the node emits it as `warning`
   * @throws if it cannot serve this address
   */
  start(
    local: string,
    receive: Receive,
    failed?: (error: RaftError) => void,
    warn?: (warning: RaftWarning) => void,
  ): Promise<void>;

  /**
   * Sends a request to the peer `to` and resolves with its reply, even an error reply. Needs no timeout: the node aborts `signal`.
   *
   * @throws when `signal` is aborted, or earlier if the transport knows that no reply will come
   */
  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown>;

  /**
   * Publishes `request` once for all of `to`. Leave it out if the medium cannot do that. A leader then sends a beat without data as one
   * message, however many peers listen. Others may receive it, too. Each peer answers it like any request.
   */
  broadcast?(to: readonly string[], request: RaftRequest, options: BroadcastOptions): void;

  /**
   * Stops serving and closes all connections. The node has already aborted its requests. It also calls this to clean up after a failed
   * start, and may call `start` again afterwards.
   */
  stop(): Promise<void>;
}
