import { aborted, stopped } from '../shared/rpc-channel.ts';

/**
 * A peer is throttled once this many requests to it are overdue, meaning that their callers have stopped
 * waiting. New requests to a throttled peer wait for an existing connection instead of opening a new
 * connection.
 */
export const THROTTLE_AT = 4;
/**
 * The interval at which a throttled peer gets a new connection despite the throttling, in ms. Waiting for the
 * existing connections is not enough, because all of them may be dead.
 */
export const PROBE_MS = 1_000;
/** How long an overdue request stays open before its connection is presumed dead, in ms. */
export const OVERDUE_MS = 10_000;
/**
 * The limit on overdue requests per peer. The limit is reached only if a burst of requests times out at once.
 */
export const MAX_OVERDUE = 16;

/** Permission to keep one request open. */
export interface Permit {
  /**
   * Reports that the caller has stopped waiting. The limiter calls `close` when the request has to be closed.
   */
  markOverdue(close: () => void): void;
  /** Ends the request. Idempotent. @param isReusable whether its connection returns to the pool */
  release(isReusable: boolean): void;
}

interface Waiter {
  admit(): void;
  reject(error: Error): void;
}

/**
 * Bounds the open requests to one slow peer.
 *
 * HTTP/1.1 can only cancel a request by closing its connection, and a busy Node server accepts one connection
 * per event loop turn. If every late heartbeat caused a reconnect, the accept queue would grow until vote
 * requests waited in it for tens of seconds. So an overdue request keeps its connection until the reply
 * arrives.
 *
 * Throttled requests wait instead of failing, because `releaseOnDisconnect` would mistake a failed request
 * for a crash of the peer.
 */
export class RequestLimiter {
  readonly #peer: string;
  readonly #onIdle: () => void;
  readonly #open = new Set<Permit>();
  readonly #overdue = new Map<Permit, NodeJS.Timeout>();
  readonly #waiting = new Set<Waiter>();
  #freeConnections = 0;
  #probeTimer: NodeJS.Timeout | undefined;
  #isProbeDue = false;

  /** @param onIdle called when no request is open or waiting */
  constructor(peer: string, onIdle: () => void) {
    this.#peer = peer;
    this.#onIdle = onIdle;
  }

  /** Resolves when a request may be sent. @throws RaftError `ABORTED` */
  acquire(signal: AbortSignal): Promise<Permit> {
    if (this.#hasCapacity) return Promise.resolve(this.#newPermit());
    return new Promise((resolve, reject) => {
      const onAbort = (): void => waiter.reject(aborted(this.#peer, signal.reason));
      const dequeue = (): void => {
        this.#waiting.delete(waiter);
        signal.removeEventListener('abort', onAbort);
      };
      const waiter: Waiter = {
        admit: () => {
          dequeue();
          resolve(this.#newPermit());
        },
        reject: (error) => {
          dequeue();
          reject(error);
        },
      };
      this.#waiting.add(waiter);
      signal.addEventListener('abort', onAbort);
    });
  }

  /** Rejects the waiting requests. Open requests must release their own permits. */
  close(): void {
    for (const waiter of this.#waiting) waiter.reject(stopped());
  }

  get #hasCapacity(): boolean {
    return this.#overdue.size < THROTTLE_AT || this.#freeConnections > 0 || this.#isProbeDue;
  }

  #newPermit(): Permit {
    if (this.#freeConnections > 0) this.#freeConnections--;
    else this.#isProbeDue = false;
    const permit: Permit = {
      markOverdue: (close) => this.#markOverdue(permit, close),
      release: (isReusable) => this.#release(permit, isReusable),
    };
    this.#open.add(permit);
    return permit;
  }

  #markOverdue(permit: Permit, close: () => void): void {
    if (this.#overdue.size >= MAX_OVERDUE) close();
    else this.#overdue.set(permit, setTimeout(close, OVERDUE_MS));
    this.#probeTimer ??= setInterval(() => {
      this.#isProbeDue = true;
      this.#admitWaiting();
    }, PROBE_MS);
  }

  #release(permit: Permit, isReusable: boolean): void {
    if (!this.#open.delete(permit)) return;
    clearTimeout(this.#overdue.get(permit));
    this.#overdue.delete(permit);
    if (this.#overdue.size === 0) {
      clearInterval(this.#probeTimer);
      this.#probeTimer = undefined;
    }
    if (isReusable) this.#freeConnections++;
    this.#admitWaiting();
    if (this.#open.size === 0) this.#onIdle();
  }

  #admitWaiting(): void {
    for (const waiter of this.#waiting) {
      if (!this.#hasCapacity) return;
      waiter.admit();
    }
  }
}
