import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { isSameNodeId, nodeIdKey } from '../../core/node-id.ts';
import { BUS_LINK, type BusLink, recordBusLink } from '../../runtime/health/bus-link.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { BroadcastOptions, Receive, RequestOptions, Transport } from '../../runtime/transport.ts';
import { RpcChannel, stopped } from '../shared/rpc-channel.ts';
import { type BusMessage, isAddressedTo, isBusMessage } from './bus-message.ts';

/** How often to check the liveness of peers with pending requests, and to tick the bus, in ms. */
export const TICK_MS = 250;
/** Requests to a peer fail after this many liveness checks without a message from the peer. */
const MAX_SILENT_CHECKS = 2;
/**
 * Replaces `MAX_SILENT_CHECKS` for a peer that is known to be running and may just be busy. It amounts to ten
 * seconds.
 */
const MAX_SILENT_CHECKS_IF_ALIVE = 40;

export interface BusListener {
  /** The bus must call this for every incoming message. The transport filters by recipient. */
  onMessage(message: unknown): void;
  /** The bus must call this when a message to `ip` was undeliverable, but never synchronously from `send`. */
  onUndeliverable(ip: string): void;
  /** The bus may call this for an unverified sign that `ip` is gone. Its silence is then no longer excused. */
  onPossiblyGone(ip: string): void;
  /** The bus must call this for a failure that needs an operator's attention. */
  failed(error: RaftError): void;
  /** The bus may call this for a problem that does not stop it. */
  warn(warning: RaftWarning): void;
}

/**
 * A best-effort message bus. It may drop messages, or deliver them to more nodes than their
 * recipients.
 */
export interface Bus {
  /** The maximum message size, in bytes. @default no limit */
  readonly maxMessageBytes?: number | undefined;
  /** @internal Set if the bus has a broker. */
  readonly link?: BusLink;
  /** Subscribes to broadcasts and to messages addressed to `local`. */
  open(local: string, listener: BusListener): Promise<void>;
  /** Sends a copy of the message, with no delivery guarantee. @throws RaftError `TOO_LARGE` */
  send(message: BusMessage): void;
  /** Called every `TICK_MS` while the transport runs. */
  tick?(): void;
  /** Unsubscribes. Resolves once all outgoing messages have been handed off. */
  close(): Promise<void>;
}

interface Running {
  readonly local: string;
  readonly process: string;
  readonly receive: Receive;
  readonly failed: (error: RaftError) => void;
  hasReportedDuplicate: boolean;
  readonly peers: Map<string, BusPeer>;
  /**
   * Each peer's id as the peer itself spells it. The exact spelling is needed because broker channel names
   * must match exactly.
   */
  readonly names: Map<string, string>;
  /** The peers in `names` that have sent a message and have not announced their shutdown. */
  readonly alive: Set<string>;
  /** Reply callbacks of pending broadcasts, by request id. */
  readonly published: Map<number, (from: string, reply: unknown) => void>;
  readonly livenessTimer: ReturnType<typeof setInterval>;
}

/** Implements request/reply on top of a one-way message bus. */
export class BusTransport implements Transport {
  readonly #bus: Bus;
  readonly #detectsDisconnect: boolean;
  #running: Running | null = null;
  /** Serializes starts and stops. */
  #lifecycle: Promise<void> = Promise.resolve();
  /**
   * The latest request id, shared by all peers and broadcasts. A bus can deliver a reply after its peer was
   * forgotten, or even to this node's next process, so the ids start at a random number and never reset.
   */
  #lastId = randomId();
  /**
   * The incarnation id of every start of this transport. Earlier ids are kept because a message that this
   * node sent before a restart can arrive late. That message must not be mistaken for a message from a
   * duplicate node.
   */
  readonly #processes = new Set<string>();

  /** @param detectsDisconnect whether the bus sends `end` when a peer's process exits */
  constructor(bus: Bus, detectsDisconnect = false) {
    this.#bus = bus;
    this.#detectsDisconnect = detectsDisconnect;
    const { link } = bus;
    if (link !== undefined) BUS_LINK.define(this, () => link);
  }

  get maxRequestBytes(): number | undefined {
    return this.#bus.maxMessageBytes;
  }

  /**
   * Opens the bus and starts serving requests.
   *
   * @param failed receives bus failures, and `DUPLICATE_PEER` if another process uses the id
   * `local`
   * @param warn receives problems that do not stop the bus
   * @throws RaftError `INVALID_STATE` if already started; `ABORTED` if stopped during startup; any
   * error from opening the bus
   */
  async start(
    local: string,
    receive: Receive,
    failed: (error: RaftError) => void = () => {},
    warn: (warning: RaftWarning) => void = () => {},
  ): Promise<void> {
    if (this.#running !== null)
      throw new RaftError('INVALID_STATE', 'transport is already in use; create one per node');
    if (this.#bus.link !== undefined) recordBusLink(this.#bus.link, [receive, failed, warn]);
    const process = String(crypto.getRandomValues(new Uint32Array(2)));
    const livenessTimer = setInterval(() => this.#checkLiveness(), TICK_MS);
    const running: Running = {
      local,
      process,
      receive,
      failed,
      hasReportedDuplicate: false,
      peers: new Map(),
      names: new Map(),
      alive: new Set(),
      published: new Map(),
      livenessTimer,
    };
    this.#running = running;
    this.#processes.add(process);
    const listener = {
      onMessage: (message: unknown) => this.#received(message),
      onUndeliverable: (ip: string) => running.peers.get(nodeIdKey(ip))?.rejectPending(this.#silenceOf(ip)),
      onPossiblyGone: (ip: string) => running.alive.delete(nodeIdKey(ip)),
      failed: (error: RaftError) => this.#running === running && failed(error),
      warn: (warning: RaftWarning) => this.#running === running && warn(warning),
    };
    const opened = this.#lifecycle.then(() => this.#bus.open(local, listener));
    this.#lifecycle = opened.catch(() => {});
    try {
      await opened;
    } catch (error) {
      if (this.#running === running) this.#running = null;
      rejectPending(running);
      throw error;
    }
    if (this.#running !== running) throw new RaftError('ABORTED', 'transport was stopped during startup');
    this.#send(running, null, { h: 1 });
  }

  /**
   * Sends a request to a peer.
   *
   * @throws RaftError `UNREACHABLE` if the peer is down or restarts; `ABORTED` if `signal` aborts
   * or the transport stops; `TOO_LARGE`; `NOT_RUNNING`
   */
  async request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (this.#running === null) throw new RaftError('NOT_RUNNING', 'transport is not running');
    const { names } = this.#running;
    if (!names.has(nodeIdKey(to))) names.set(nodeIdKey(to), to);
    return this.#peer(this.#running, to).ask(request, options.signal);
  }

  broadcast(to: readonly string[], request: RaftRequest, { signal, answered }: BroadcastOptions): void {
    const running = this.#running;
    if (running === null || signal.aborted) return;
    const id = ++this.#lastId;
    running.published.set(id, (from, reply) =>
      answered(to.find((ip) => isSameNodeId(ip, from)) ?? from, reply),
    );
    signal.addEventListener('abort', () => running.published.delete(id), { once: true });
    this.#send(running, to, { q: id, m: request });
  }

  stop(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    if (running === null) return this.#lifecycle;
    this.#lifecycle = this.#lifecycle.then(() => {
      rejectPending(running);
      this.#send(running, null, { end: 1 });
      return this.#bus.close();
    });
    return this.#lifecycle;
  }

  #send({ local, process }: Running, to: readonly string[] | null, frame: BusMessage['frame']): void {
    this.#bus.send({ from: local, process, to, frame });
  }

  #peer(running: Running, ip: string): BusPeer {
    const key = nodeIdKey(ip);
    const known = running.peers.get(key);
    if (known !== undefined) return known;
    const peer = new BusPeer({
      ip,
      receive: running.receive,
      detectsDisconnect: this.#detectsDisconnect,
      nextId: () => ++this.#lastId,
      // Drop replies that complete after shutdown.
      send: (frame) =>
        this.#running === running && this.#send(running, [running.names.get(key) ?? ip], frame),
    });
    running.peers.set(key, peer);
    return peer;
  }

  #received(message: unknown): void {
    const running = this.#running;
    if (running === null || !isBusMessage(message)) return;
    const { from, process, frame } = message;
    const isOwn = isSameNodeId(from, running.local);
    if (isOwn && !this.#processes.has(process)) this.#reportDuplicate(running);
    if (isOwn || !isAddressedTo(message, running.local)) return;
    trackSender(running, message);
    const peer = this.#peer(running, from);
    if (frame.end !== undefined) peer.ended(process);
    else this.#dispatch(running, peer, message);
  }

  #dispatch(running: Running, peer: BusPeer, { from, process, frame }: BusMessage): void {
    peer.onMessage(process);
    const answered = frame.a === undefined ? undefined : running.published.get(frame.a);
    if (frame.p !== undefined) this.#send(running, [from], { h: 1 });
    else if (answered !== undefined) answered(from, frame.m);
    else peer.received(frame);
  }

  /**
   * Reports that another process uses this node's id, unless that has already been reported. Also sends a
   * hello message, so that the other process detects the duplicate too.
   */
  #reportDuplicate(running: Running): void {
    if (running.hasReportedDuplicate) return;
    running.hasReportedDuplicate = true;
    const { local: ip, failed } = running;
    this.#send(running, [ip], { h: 1 });
    const remedy = 'give each node a unique id, and each cluster its own channel or subject';
    failed(new RaftError('DUPLICATE_PEER', `another process uses the node id ${ip}; ${remedy}`, { ip }));
  }

  /**
   * Checks the peers with pending requests, and forgets the peers that have none. Otherwise the map of peers
   * could grow without bound, because sender ids are unauthenticated.
   */
  #checkLiveness(): void {
    this.#bus.tick?.();
    if (this.#running === null) return;
    const { peers, names, alive } = this.#running;
    for (const [key, peer] of peers) {
      if (peer.isIdle) peers.delete(key);
      else if (peer.checkLiveness(alive.has(key), () => this.#silenceOf(peer.ip)))
        this.#send(this.#running, [names.get(key) ?? peer.ip], { p: 1 });
    }
  }

  /** Returns the error for a peer that cannot be reached, although it has not announced its shutdown. */
  #silenceOf(ip: string): RaftError {
    return unreachable(ip, this.#bus.link?.doubt([ip])?.describeSilence(ip));
  }
}

/**
 * Records how the sender spells its own node id, and whether the sender is running. Only peers that this node
 * has sent requests to are tracked, because anyone on the bus can use any name.
 */
function trackSender({ names, alive }: Running, { from, frame }: BusMessage): void {
  const key = nodeIdKey(from);
  if (!names.has(key)) return;
  names.set(key, from);
  if (frame.end === undefined) alive.add(key);
  else alive.delete(key);
}

/** Returns 52 random bits, which leaves as many safe integers again to count through. */
function randomId(): number {
  const [high = 0, low = 0] = crypto.getRandomValues(new Uint32Array(2));
  return (high >>> 12) * 2 ** 32 + low;
}

function rejectPending({ livenessTimer, peers }: Running): void {
  clearInterval(livenessTimer);
  for (const peer of peers.values()) peer.end(stopped());
}

/** The RPC channel to one peer, with liveness tracking. */
class BusPeer extends RpcChannel {
  #process: string | null = null;
  /** The number of liveness checks since the peer's last message. */
  #silentChecks = 0;

  /**
   * Records a message from the peer. A new incarnation id means that the peer has restarted, so the requests
   * sent before the restart are rejected.
   */
  onMessage(process: string): void {
    this.#silentChecks = 0;
    if (this.#process !== null && this.#process !== process) this.ended(this.#process);
    this.#process = process;
  }

  /**
   * Handles the exit of the peer process whose incarnation id is `process`. The exit is ignored if the peer
   * has already restarted with another incarnation id.
   */
  ended(process: string): void {
    if (this.#process === null || this.#process === process) this.end(unreachable(this.ip));
  }

  /**
   * Rejects the pending requests if the peer has been silent for too long. Returns whether to ping the peer.
   */
  checkLiveness(isAlive: boolean, createError: () => RaftError): boolean {
    this.#silentChecks = this.isWaiting ? this.#silentChecks + 1 : 0;
    if (this.#silentChecks > (isAlive ? MAX_SILENT_CHECKS_IF_ALIVE : MAX_SILENT_CHECKS))
      this.rejectPending(createError());
    return this.isWaiting && this.#silentChecks % 2 === 0;
  }
}

function unreachable(ip: string, message = `${ip} is not running or has restarted`): RaftError {
  return new RaftError('UNREACHABLE', message, { ip });
}
