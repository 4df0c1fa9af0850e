import { RaftError, textOf } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import type { Receive } from '../../runtime/transport.js';
import type { RaftReply } from '../../wire/replies.js';

/** The most requests of the other side that are handled at a time. A peer has only a few under way. */
const MAX_INBOUND = 1_000;

/** One of three: `q` is the number of a request, `a` that of its reply, and `x` that of a request whose sender no longer waits. */
export interface Frame {
  readonly q?: number;
  readonly a?: number;
  readonly x?: number;
  readonly m?: unknown;
}

export interface RpcChannelOptions {
  readonly ip: string;
  readonly receive: Receive;
  /** Sends a frame, if it can. Throws if the frame is too large; refusals that are made here must always fit. */
  readonly send: (frame: Frame) => void;
  /** Whether `end` is called when the other side is gone. */
  readonly detectsDisconnect: boolean;
}

interface PendingRequest {
  readonly resolve: (reply: unknown) => void;
  readonly reject: (error: RaftError) => void;
  readonly signal: AbortSignal;
  readonly abort: () => void;
}

/** Requests and replies between two peers, over a medium that can only send messages. */
export class RpcChannel {
  /** Called when no request is under way any more, in either direction. */
  onIdle: (() => void) | null = null;
  readonly #options: RpcChannelOptions;
  readonly #pending = new Map<number, PendingRequest>();
  /** The requests that are handled here. Their controllers are aborted when the other side is gone. */
  readonly #inbound = new Map<number, AbortController | null>();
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
   * Asks the other side, once.
   *
   * @throws RaftError `ABORTED` if `signal` is aborted, the error of `send`, or that of `rejectPending` or `end`
   */
  ask(request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const { ip, send } = this.#options;
      if (signal.aborted) throw aborted(ip, signal.reason);
      const id = this.#nextId++;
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

  /** Handles a frame of the other side, and ignores anything else. */
  received({ q, a, x, m }: { readonly [K in keyof Frame]: unknown }): void {
    if (isId(q)) this.#serve(q, m);
    else if (isId(a)) {
      this.#takePending(a)?.resolve(m);
      this.#notifyIfIdle();
    } else if (isId(x)) this.#inbound.get(x)?.abort();
  }

  rejectPending(error: RaftError): void {
    for (const id of this.#pending.keys()) this.#takePending(id)?.reject(error);
  }

  /** The other side is gone, and receives no more replies. */
  end(error: RaftError): void {
    for (const gone of this.#inbound.values()) gone?.abort();
    this.#inbound.clear();
    this.rejectPending(error);
  }

  /** Nobody waits for the answer to this request any more. */
  #takePending(id: number): PendingRequest | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.signal.removeEventListener('abort', pending.abort);
    return pending;
  }

  #serve(id: number, request: unknown): void {
    const { ip, receive, send, detectsDisconnect } = this.#options;
    if (this.#inbound.size >= MAX_INBOUND || this.#inbound.has(id)) {
      const message = `this request, or ${MAX_INBOUND} others, are under way already`;
      send({ a: id, m: { code: 'BUSY', message } });
      return;
    }
    // Signals are expensive, and only this kind of request needs one.
    const gone = detectsDisconnect && Object(request).type === 'hold' ? new AbortController() : null;
    this.#inbound.set(id, gone);
    receive(request, ip, gone?.signal).then(
      (reply) => this.#answer(id, reply),
      (cause) => this.#answer(id, { code: 'INTERNAL', message: textOf(cause) }),
    );
  }

  #answer(id: number, reply: RaftReply): void {
    if (!this.#inbound.delete(id)) return;
    try {
      this.#options.send({ a: id, m: reply });
    } catch {
      this.#options.send({ a: id, m: { code: 'TOO_LARGE', message: 'the answer is too large' } });
    }
    this.#notifyIfIdle();
  }

  #notifyIfIdle(): void {
    if (this.onIdle !== null && this.isIdle) this.onIdle();
  }
}

function isId(id: unknown): id is number {
  return Number.isSafeInteger(id);
}

/** The error of a request to `ip` that nobody waits for any more. */
export function aborted(ip: string, cause: unknown): RaftError {
  return new RaftError('ABORTED', `the request to ${ip} was aborted`, { ip, cause });
}

/** The error of all requests under way when their transport stops. */
export function stopped(): RaftError {
  return new RaftError('ABORTED', 'the transport was stopped');
}
