import { RaftError, textOf } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import type { Receive } from '../../runtime/transport.ts';
import type { RaftReply } from '../../wire/replies.ts';

/** The limit on concurrent inbound requests per channel. A well-behaved peer needs only a few. */
const MAX_INBOUND = 1_000;

/**
 * A request (`q`), reply (`a`) or cancellation (`x`). Whichever of these fields is set holds the request id,
 * and `m` holds the payload.
 */
export interface Frame {
  readonly q?: number;
  readonly a?: number;
  readonly x?: number;
  readonly m?: unknown;
}

export interface RpcChannelOptions {
  readonly ip: string;
  readonly receive: Receive;
  /**
   * Sends a frame, best effort. Throws if it is too large. The channel's own error replies must
   * always fit.
   */
  readonly send: (frame: Frame) => void;
  /** Whether the transport that owns this channel calls `end` when the peer disconnects. */
  readonly detectsDisconnect: boolean;
  /**
   * Returns an id that no earlier request on the medium has used. The default counts from 0, which is safe
   * only if the channel has a connection of its own, so that no reply can outlive it.
   */
  readonly nextId?: () => number;
}

interface InboundRequest {
  readonly request: unknown;
  /** Aborts on cancellation or disconnect. */
  readonly gone: AbortController | null;
}

interface PendingRequest {
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: RaftError) => void;
  readonly signal: AbortSignal;
  readonly abort: () => void;
}

/** Matches requests with replies between two nodes, over a one-way message medium. */
export class RpcChannel {
  /** Called when the last in-flight request in either direction completes. */
  onIdle: (() => void) | null = null;
  readonly #options: RpcChannelOptions;
  readonly #pending = new Map<number, PendingRequest>();
  /** Inbound requests in progress. */
  readonly #inbound = new Map<number, InboundRequest>();
  #nextId = 0;

  constructor(options: RpcChannelOptions) {
    this.#options = options;
  }

  get ip(): string {
    return this.#options.ip;
  }

  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  get isIdle(): boolean {
    return this.#pending.size === 0 && this.#inbound.size === 0;
  }

  /**
   * Sends a request without retrying.
   *
   * @throws RaftError `ABORTED` if `signal` aborts; any error thrown by `send` or passed to
   * `rejectPending` or `end`
   */
  ask(request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const { ip, send } = this.#options;
      if (signal.aborted) throw aborted(ip, signal.reason);
      const id = this.#options.nextId?.() ?? this.#nextId++;
      const abort = (): void => {
        this.#takePending(id)?.reject(aborted(ip, signal.reason));
        send({ x: id });
        this.#notifyIfIdle();
      };
      send({ q: id, m: request });
      signal.addEventListener('abort', abort);
      this.#pending.set(id, { resolve, reject, signal, abort });
    });
  }

  /** Handles an incoming frame. Malformed frames are ignored. */
  received({ q, a, x, m }: { readonly [K in keyof Frame]: unknown }): void {
    if (isId(q)) this.#serve(q, m);
    else if (isId(a)) {
      this.#takePending(a)?.resolve(m);
      this.#notifyIfIdle();
    } else if (isId(x)) this.#inbound.get(x)?.gone?.abort();
  }

  rejectPending(error: RaftError): void {
    for (const id of this.#pending.keys()) this.#takePending(id)?.reject(error);
  }

  /** Handles a disconnect: aborts inbound requests and rejects outbound ones. */
  end(error: RaftError): void {
    for (const { gone } of this.#inbound.values()) gone?.abort();
    this.#inbound.clear();
    this.rejectPending(error);
  }

  #takePending(id: number): PendingRequest | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.signal.removeEventListener('abort', pending.abort);
    return pending;
  }

  #serve(id: number, request: unknown): void {
    const { ip, receive, send, detectsDisconnect } = this.#options;
    const open = this.#inbound.get(id);
    // The medium delivered a request twice. `BUSY` would tell the sender that nothing was written.
    if (open !== undefined && isSameJson(open.request, request)) return;
    if (this.#inbound.size >= MAX_INBOUND || open !== undefined) {
      const message = `duplicate request id, or too many concurrent requests (limit ${MAX_INBOUND})`;
      send({ a: id, m: { code: 'BUSY', message } });
      return;
    }
    // An AbortSignal is expensive to create. Only the request type `hold` needs one, because such a request
    // stays open to detect a disconnect.
    const gone = detectsDisconnect && Object(request).type === 'hold' ? new AbortController() : null;
    const inbound = { request, gone };
    this.#inbound.set(id, inbound);
    receive(request, ip, gone?.signal).then(
      (reply) => this.#answer(id, inbound, reply),
      (cause) => this.#answer(id, inbound, { code: 'INTERNAL', message: textOf(cause) }),
    );
  }

  #answer(id: number, inbound: InboundRequest, reply: RaftReply): void {
    // The peer may have restarted, and used the id for another request.
    if (this.#inbound.get(id) !== inbound) return;
    this.#inbound.delete(id);
    try {
      this.#options.send({ a: id, m: reply });
    } catch {
      this.#options.send({ a: id, m: { code: 'TOO_LARGE', message: 'the reply is too large' } });
    }
    this.#notifyIfIdle();
  }

  #notifyIfIdle(): void {
    if (this.onIdle !== null && this.isIdle) this.onIdle();
  }
}

/** Compares two unvalidated payloads. A structured clone may not be serializable. */
function isSameJson(a: unknown, b: unknown): boolean {
  try {
    return JSON.stringify(a) === JSON.stringify(b);
  } catch {
    return false;
  }
}

function isId(id: unknown): id is number {
  return Number.isSafeInteger(id);
}

export function aborted(ip: string, cause: unknown): RaftError {
  return new RaftError('ABORTED', `the request to ${ip} was aborted`, { ip, cause });
}

export function stopped(): RaftError {
  return new RaftError('ABORTED', 'the transport was stopped');
}
