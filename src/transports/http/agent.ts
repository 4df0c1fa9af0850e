import { setMaxListeners } from 'node:events';
import type { RequestOptions } from 'node:http';
import { isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { http } from '../../workarounds/node-http.ts';
import { connect } from '../shared/connect.ts';
import { systemAddressesOf } from '../shared/dns.ts';
import type { Endpoint } from '../shared/endpoint.ts';

/**
 * How long to keep a connection that has never been used, in ms. raftbeat's server closes such a connection
 * after five seconds.
 */
const UNUSED_MS = 4_000;

/**
 * The minimum time between two rechecks of a peer's connections, in ms. Without it, writers that retry against
 * a proxy's 502 could open a connection for every request, and use up the local ports.
 */
const RECHECK_INTERVAL_MS = 1_000;

export interface PeerRequestOptions extends Omit<RequestOptions, keyof Endpoint>, Endpoint {
  /**
   * Aborts when the caller abandons the request. Another request can then reuse the pending connection
   * attempt.
   */
  readonly requestSignal: AbortSignal;
}

interface Attempt {
  readonly endpointKey: string;
  socket: Socket | null;
  requestSignal: AbortSignal;
  connected: (error: Error | null, socket: Duplex) => void;
}

/**
 * A keep-alive agent that keeps connecting after a request is aborted. The next request to the same endpoint
 * takes over the pending connection attempt. Otherwise a peer would be unreachable whenever connecting takes
 * longer than the request timeout, for example because DNS is slow.
 */
export class PeerAgent extends http.Agent {
  readonly #tls: ConnectionOptions | null;
  readonly #attempts = new Set<Attempt>();
  readonly #destroyed = new AbortController();
  /** The endpoints with a recheck that is pending, or that ended within `RECHECK_INTERVAL_MS`. */
  readonly #rechecked = new Set<string>();
  /** The sockets that this agent has opened. A library that mocks HTTP answers on others, or on none. */
  readonly #sockets = new WeakSet<Socket>();
  readonly #timers = new Set<NodeJS.Timeout>();

  /** @param idleMs the keep-alive timeout */
  constructor(tls: ConnectionOptions | null, idleMs: number) {
    super({ keepAlive: true, timeout: idleMs, scheduling: 'lifo' });
    this.#tls = tls;
    // Lift the listener limit. Every connection attempt adds a listener, and Node warns about a leak if there
    // are more than ten.
    setMaxListeners(0, this.#destroyed.signal);
  }

  override createConnection(
    options: PeerRequestOptions,
    connected: Attempt['connected'] = () => {},
  ): undefined {
    const { host, port, requestSignal } = options;
    const endpointKey = this.getName({ host, port });
    const abandoned = [...this.#attempts].find(
      (attempt) => attempt.endpointKey === endpointKey && attempt.requestSignal.aborted,
    );
    const attempt = abandoned ?? { endpointKey, socket: null, requestSignal, connected };
    Object.assign(attempt, { requestSignal, connected });
    if (abandoned === undefined) void this.#connect(attempt, { host, port });
    else if (abandoned.socket !== null) this.#handOver(abandoned, abandoned.socket);
    return undefined;
  }

  /**
   * Closes a connection that may lead to the wrong server, as soon as it is idle. A connection to a host name
   * stays open unless the name has moved, because reopening it needs DNS. Otherwise a proxy's 502 during a DNS
   * outage would make the peer unreachable until the outage ends.
   */
  async recheck(socket: Socket, { host, port }: Endpoint): Promise<void> {
    const endpointKey = this.getName({ host, port });
    if (!this.#sockets.has(socket) || this.#rechecked.has(endpointKey)) return;
    this.#rechecked.add(endpointKey);
    const isKept = isIP(host) === 0 && !(await hasMoved(host, socket));
    this.#after(RECHECK_INTERVAL_MS, () => this.#rechecked.delete(endpointKey));
    if (isKept) return;
    // Remove the socket from the pool at once, or Node could give it to a request before it has closed.
    const close = (): unknown => socket.destroy().emit('agentRemove');
    if (this.freeSockets[endpointKey]?.includes(socket)) close();
    else socket.once('free', close);
  }

  override destroy(): void {
    this.#destroyed.abort();
    for (const timer of this.#timers) clearTimeout(timer);
    for (const { socket } of this.#attempts) socket?.destroy();
    super.destroy();
  }

  async #connect(attempt: Attempt, endpoint: Endpoint): Promise<void> {
    this.#attempts.add(attempt);
    try {
      const socket = await connect(endpoint, this.#tls, this.#destroyed.signal);
      this.#sockets.add(socket);
      attempt.socket = socket;
      socket.once('close', () => this.#attempts.delete(attempt));
      if (!attempt.requestSignal.aborted) this.#handOver(attempt, socket);
      else this.#after(UNUSED_MS, () => this.#attempts.has(attempt) && socket.destroy());
    } catch (error) {
      this.#attempts.delete(attempt);
      attempt.connected(error as Error, undefined as never);
    }
  }

  /** Sets a timer that does not outlive the agent. */
  #after(ms: number, action: () => void): void {
    if (this.#destroyed.signal.aborted) return;
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      action();
    }, ms);
    this.#timers.add(timer.unref());
  }

  #handOver(attempt: Attempt, socket: Socket): void {
    this.#attempts.delete(attempt);
    attempt.connected(null, socket);
  }
}

/**
 * Whether `host` resolves, and no longer to the address that the socket is connected to. Only the system resolver
 * can tell, because a direct query misses the hosts file, and returns only one address family.
 */
function hasMoved(host: string, { remoteAddress }: Socket): Promise<boolean> {
  return systemAddressesOf(host).then(
    (addresses) => addresses.every(({ address }) => address !== remoteAddress),
    () => false,
  );
}
