import { setMaxListeners } from 'node:events';
import { Agent, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { connect } from '../shared/connect.js';
import type { Endpoint } from './wire.js';

/** How long to keep a connection that had no request yet, in ms. A Node server closes it after five seconds. */
const UNUSED_MS = 4_000;

export interface PeerRequestOptions extends Omit<RequestOptions, keyof Endpoint>, Endpoint {
  /** Aborted when the request is given up, so that its connection is free for another one. */
  readonly requestSignal: AbortSignal;
}

interface Attempt {
  readonly place: string;
  socket: Socket | null;
  requestSignal: AbortSignal;
  connected: (error: Error | null, socket: Duplex) => void;
}

/**
 * Keeps connections for later requests. A connection attempt continues when its request is given up, and the next request to the
 * same place uses it. Otherwise no request would ever be answered where connecting takes longer than the time limit of a request.
 */
export class PeerAgent extends Agent {
  readonly #tls: ConnectionOptions | null;
  readonly #attempts = new Set<Attempt>();
  readonly #destroyed = new AbortController();

  /** @param idleMs how long an unused connection is kept */
  constructor(tls: ConnectionOptions | null, idleMs: number) {
    super({ keepAlive: true, timeout: idleMs, scheduling: 'lifo' });
    this.#tls = tls;
    // Each attempt listens: without this, Node warns of a leak when there are more than ten.
    setMaxListeners(0, this.#destroyed.signal);
  }

  override createConnection(
    options: PeerRequestOptions,
    connected: Attempt['connected'] = () => {},
  ): undefined {
    const { host, port, requestSignal } = options;
    const place = this.getName({ host, port });
    const left = [...this.#attempts].find(
      (attempt) => attempt.place === place && attempt.requestSignal.aborted,
    );
    const attempt = left ?? { place, socket: null, requestSignal, connected };
    Object.assign(attempt, { requestSignal, connected });
    if (left === undefined) void this.#connect(attempt, { host, port });
    else if (left.socket !== null) this.#handOver(left, left.socket);
  }

  override destroy(): void {
    this.#destroyed.abort();
    for (const { socket } of this.#attempts) socket?.destroy();
    super.destroy();
  }

  async #connect(attempt: Attempt, endpoint: Endpoint): Promise<void> {
    this.#attempts.add(attempt);
    try {
      const socket = await connect(endpoint, this.#tls, this.#destroyed.signal);
      attempt.socket = socket;
      socket.once('close', () => this.#attempts.delete(attempt));
      if (!attempt.requestSignal.aborted) this.#handOver(attempt, socket);
      else setTimeout(() => this.#attempts.has(attempt) && socket.destroy(), UNUSED_MS).unref();
    } catch (error) {
      this.#attempts.delete(attempt);
      attempt.connected(error as Error, undefined as never);
    }
  }

  #handOver(attempt: Attempt, socket: Socket): void {
    this.#attempts.delete(attempt);
    attempt.connected(null, socket);
  }
}
