import { RaftError } from '../core/errors.ts';
import { checkIp } from '../core/membership.ts';
import type { RaftRequest } from '../core/messages.ts';
import { nodeIdKey } from '../core/node-id.ts';
import type { BroadcastOptions, Receive, RequestOptions, Transport } from '../runtime/transport.ts';

/**
 * An in-process network for tests.
 *
 * @example
 * ```ts
 * import { MemoryNetwork, RaftNode } from 'raftbeat';
 *
 * const network = new MemoryNetwork();
 * const members = ['a', 'b', 'c'];
 * for (const ip of members)
 *   await new RaftNode({ ip, members, transport: network.transport() }).start();
 * ```
 */
export class MemoryNetwork {
  readonly #receivers = new Map<string, Receive>();
  readonly #isolated = new Set<string>();

  /** Returns a new transport for a node on this network. */
  transport(): MemoryTransport {
    return new MemoryTransport(this);
  }

  /**
   * Partitions the node `ip` from all others until `heal` is called. The node keeps running, and stays
   * isolated if it restarts.
   *
   * @throws RaftError `BAD_OPTION` unless `ip` is a node id
   */
  isolate(ip: string): void {
    this.#isolated.add(keyOf(ip));
  }

  /**
   * Reconnects the node `ip`, or every isolated node.
   * @throws RaftError `BAD_OPTION` unless `ip` is a node id
   */
  heal(ip?: string): void {
    if (ip === undefined) this.#isolated.clear();
    else this.#isolated.delete(keyOf(ip));
  }

  /**
   * @internal Checks that two nodes can communicate.
   *
   * @throws RaftError `UNREACHABLE` if either node is isolated
   */
  checkLink(from: string, to: string): void {
    const isolated = [from, to].find((ip) => this.#isolated.has(nodeIdKey(ip)));
    if (isolated !== undefined) throw new RaftError('UNREACHABLE', `${isolated} is isolated`, { ip: to });
  }

  /** @internal */
  attach(ip: string, receive: Receive): void {
    if (this.#receivers.has(nodeIdKey(ip)))
      throw new RaftError('DUPLICATE_PEER', `"${ip}" is already on this network`, { ip });
    this.#receivers.set(nodeIdKey(ip), receive);
  }

  /** @internal */
  detach(ip: string): void {
    this.#receivers.delete(nodeIdKey(ip));
  }

  /** @internal */
  receiver(ip: string): Receive {
    const receive = this.#receivers.get(nodeIdKey(ip));
    if (receive === undefined) throw new RaftError('UNREACHABLE', `no node is listening at ${ip}`, { ip });
    return receive;
  }
}

function keyOf(ip: string): string {
  checkIp('ip', ip);
  return nodeIdKey(ip);
}

interface Running {
  readonly ip: string;
  readonly stopped: AbortController;
  /**
   * One abort callback per in-flight request. Adding a listener to the `stopped` signal for each request
   * would trigger the max-listeners warning.
   */
  readonly aborts: Set<() => void>;
}

/** An in-process transport that clones every message. Create one with `MemoryNetwork.transport`. */
export class MemoryTransport implements Transport {
  /** @internal */
  readonly inProcess = true;
  readonly #network: MemoryNetwork;
  #running: Running | null = null;

  constructor(network: MemoryNetwork) {
    this.#network = network;
  }

  /**
   * Attaches the node `local` to the network.
   *
   * @throws RaftError `INVALID_STATE` if already started; `DUPLICATE_PEER` if the node id is taken
   */
  async start(local: string, receive: Receive): Promise<void> {
    if (this.#running !== null)
      throw new RaftError('INVALID_STATE', 'transport is already in use; create one per node');
    this.#network.attach(local, receive);
    this.#running = { ip: local, stopped: new AbortController(), aborts: new Set() };
  }

  /**
   * Sends a request to a peer.
   *
   * @throws RaftError `UNREACHABLE`; `ABORTED` if `signal` aborts or the transport stops; `NOT_RUNNING`
   */
  async request(to: string, request: RaftRequest, { signal }: RequestOptions): Promise<unknown> {
    return this.#deliver(to, request, signal);
  }

  /**
   * Sends a request to several peers. Unreachable peers are ignored, as in most real broadcast media. A
   * broadcast cannot be aborted.
   */
  broadcast(to: readonly string[], request: RaftRequest, { answered }: BroadcastOptions): void {
    for (const ip of to) {
      this.#deliver(ip, request, null).then(
        (reply) => answered(ip, reply),
        () => {},
      );
    }
  }

  async stop(): Promise<void> {
    if (this.#running === null) return;
    const { ip, stopped, aborts } = this.#running;
    this.#running = null;
    this.#network.detach(ip);
    stopped.abort();
    for (const abort of aborts) abort();
  }

  async #deliver(to: string, request: RaftRequest, signal: AbortSignal | null): Promise<unknown> {
    if (this.#running === null) throw new RaftError('NOT_RUNNING', 'transport is not running');
    const { ip, stopped, aborts } = this.#running;
    if (signal?.aborted === true) throw aborted(to);
    this.#network.checkLink(ip, to);
    const receive = this.#network.receiver(to);
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        forget();
        reject(aborted(to));
      };
      const forget = (): void => {
        aborts.delete(abort);
        signal?.removeEventListener('abort', abort);
      };
      aborts.add(abort);
      signal?.addEventListener('abort', abort);
      receive(structuredClone(request), ip, stopped.signal)
        .then((reply) => {
          this.#network.checkLink(ip, to);
          return structuredClone(reply);
        })
        .finally(forget)
        .then(resolve, reject);
    });
  }
}

function aborted(to: string): RaftError {
  return new RaftError('ABORTED', `the request to ${to} was aborted`, { ip: to });
}
