import { RaftError } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import { isSameIp, keyOf } from '../../core/spelling.js';
import type { BroadcastOptions, Receive, RequestOptions, Transport } from '../../runtime/transport.js';
import { type Frame, RpcChannel, stopped } from './rpc-channel.js';

/** How often to check that the peers that were asked are still there, in ms. */
const LIVENESS_CHECK_MS = 250;
/** After how many silent checks the requests to a peer fail. A peer known to be running may just be busy, so it gets ten seconds. */
const MAX_SILENT_CHECKS = 2;
const MAX_SILENT_CHECKS_IF_ALIVE = 40;

export interface BusMessage {
  readonly from: string;
  /** A random number of its process, so that others notice a restart. */
  readonly process: string;
  /** The peers that it is for; null: all. */
  readonly to: readonly string[] | null;
  /**
   * A request, a reply, or the end of a request. `p` asks whether the receiver is there, `h` says that the sender is, and `end` says that
   * the sender is gone.
   */
  readonly frame: Frame & { readonly p?: 1; readonly h?: 1; readonly end?: 1 };
}

export interface BusListener {
  /** Must be called with each message, whether it is for this peer or for others. */
  heard(message: unknown): void;
  /** Must be called if nobody listens for messages to `ip`, but not within `send`. */
  unheard(ip: string): void;
  /** Must be called with a problem that somebody has to solve before the bus works again. */
  failed(error: RaftError): void;
}

/** Carries messages to all peers that listen, or at least to those that they are for. It may lose messages. */
export interface Bus {
  /** The longest message, in bytes. @default no limit */
  readonly maxMessageBytes?: number | undefined;
  /** Starts to listen for messages to `local`, or to everybody. */
  open(local: string, listener: BusListener): Promise<void>;
  /** Sends a copy of the message, if it can. @throws RaftError `TOO_LARGE` */
  send(message: BusMessage): void;
  /** Stops listening; resolves when all messages are on their way. */
  close(): Promise<void>;
}

interface Running {
  readonly local: string;
  readonly process: string;
  readonly receive: Receive;
  readonly failed: (error: RaftError) => void;
  /** Whether it was reported that another process has the name of this peer. */
  hasReportedDuplicate: boolean;
  readonly peers: Map<string, BusPeer>;
  /** How other peers spell their own names: over a broker only that spelling reaches them. */
  readonly names: Map<string, string>;
  /** The peers in `names` that have sent a message and have not announced their shutdown. */
  readonly alive: Set<string>;
  /** The listeners for answers to what was published. */
  readonly published: Map<number, (from: string, reply: unknown) => void>;
  readonly livenessTimer: ReturnType<typeof setInterval>;
}

/** Carries requests over a medium that can only send messages. */
export class BusTransport implements Transport {
  readonly #bus: Bus;
  readonly #detectsDisconnect: boolean;
  #running: Running | null = null;
  /** Resolves when the last start or stop has ended, so that they do not overlap. */
  #turn: Promise<void> = Promise.resolve();
  /** Published requests have numbers below 0. */
  #lastPublished = 0;
  /** The process numbers of all starts: messages of an earlier start may still arrive. */
  readonly #processes = new Set<string>();

  /** @param detectsDisconnect whether the bus sends `end` for a peer whose process has ended */
  constructor(bus: Bus, detectsDisconnect = false) {
    this.#bus = bus;
    this.#detectsDisconnect = detectsDisconnect;
  }

  get maxRequestBytes(): number | undefined {
    return this.#bus.maxMessageBytes;
  }

  /**
   * @param failed also called with `DUPLICATE_PEER`, if another process has the name `local`
   * @throws RaftError `INVALID_STATE` if it is in use, `ABORTED` if it was stopped meanwhile, or an error of the bus
   */
  async start(local: string, receive: Receive, failed: (error: RaftError) => void = () => {}): Promise<void> {
    if (this.#running !== null)
      throw new RaftError('INVALID_STATE', 'this transport is in use: give each node its own');
    const process = String(crypto.getRandomValues(new Uint32Array(2)));
    const livenessTimer = setInterval(() => this.#checkLiveness(), LIVENESS_CHECK_MS);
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
      heard: (message: unknown) => this.#received(message),
      unheard: (ip: string) => running.peers.get(keyOf(ip))?.unheard(),
      failed: (error: RaftError) => this.#running === running && failed(error),
    };
    const opened = this.#turn.then(() => this.#bus.open(local, listener));
    this.#turn = opened.catch(() => {});
    try {
      await opened;
    } catch (error) {
      if (this.#running === running) this.#running = null;
      rejectPending(running);
      throw error;
    }
    if (this.#running !== running)
      throw new RaftError('ABORTED', 'the transport was stopped while it started');
    this.#send(running, null, { h: 1 });
  }

  /**
   * @throws RaftError `UNREACHABLE` if the peer is not there, or was restarted; `ABORTED` (by `signal`, or because the transport
   *   stopped); `TOO_LARGE`; `NOT_RUNNING`
   */
  async request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (this.#running === null) throw new RaftError('NOT_RUNNING', 'the transport does not run');
    const { names } = this.#running;
    if (!names.has(keyOf(to))) names.set(keyOf(to), to);
    return this.#peer(this.#running, to).ask(request, options.signal);
  }

  broadcast(to: readonly string[], request: RaftRequest, { signal, answered }: BroadcastOptions): void {
    const running = this.#running;
    if (running === null || signal.aborted) return;
    const id = --this.#lastPublished;
    running.published.set(id, (from, reply) => answered(to.find((ip) => isSameIp(ip, from)) ?? from, reply));
    signal.addEventListener('abort', () => running.published.delete(id), { once: true });
    this.#send(running, to, { q: id, m: request });
  }

  stop(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    if (running === null) return this.#turn;
    this.#turn = this.#turn.then(() => {
      rejectPending(running);
      this.#send(running, null, { end: 1 });
      return this.#bus.close();
    });
    return this.#turn;
  }

  #send({ local, process }: Running, to: readonly string[] | null, frame: BusMessage['frame']): void {
    this.#bus.send({ from: local, process, to, frame });
  }

  #peer(running: Running, ip: string): BusPeer {
    const key = keyOf(ip);
    const known = running.peers.get(key);
    if (known !== undefined) return known;
    const peer = new BusPeer({
      ip,
      receive: running.receive,
      detectsDisconnect: this.#detectsDisconnect,
      // Do not answer after the stop.
      send: (frame) =>
        this.#running === running && this.#send(running, [running.names.get(key) ?? ip], frame),
    });
    running.peers.set(key, peer);
    return peer;
  }

  #received(message: unknown): void {
    const running = this.#running;
    if (running === null || !isBusMessage(message)) return;
    const { from, process, to, frame } = message;
    const isOwn = isSameIp(from, running.local);
    if (isOwn && !this.#processes.has(process)) this.#reportDuplicate(running);
    if (isOwn || !(to === null || to.some((ip) => isSameIp(ip, running.local)))) return;
    trackSender(running, message);
    const peer = this.#peer(running, from);
    if (frame.end !== undefined) peer.ended(process);
    else this.#heard(running, peer, message);
  }

  #heard(running: Running, peer: BusPeer, { from, process, frame }: BusMessage): void {
    peer.heard(process);
    const answered = frame.a === undefined ? undefined : running.published.get(frame.a);
    if (frame.p !== undefined) this.#send(running, [from], { h: 1 });
    else if (answered !== undefined) answered(from, frame.m);
    else peer.received(frame);
  }

  /** Reports once that another process has the same name. Also answers that process, so that it reports it, too. */
  #reportDuplicate(running: Running): void {
    if (running.hasReportedDuplicate) return;
    running.hasReportedDuplicate = true;
    const { local: ip, failed } = running;
    this.#send(running, [ip], { h: 1 });
    const remedy = 'give each member a name of its own, and each cluster its own channel or subject';
    failed(new RaftError('DUPLICATE_PEER', `another process uses the name ${ip}: ${remedy}`, { ip }));
  }

  /** Forgets peers with whom nothing is under way, because anybody on the bus can use any name. */
  #checkLiveness(): void {
    if (this.#running === null) return;
    const { peers, names, alive } = this.#running;
    for (const [key, peer] of peers) {
      if (peer.isIdle) peers.delete(key);
      else if (peer.checkLiveness(alive.has(key)))
        this.#send(this.#running, [names.get(key) ?? peer.ip], { p: 1 });
    }
  }
}

/** Tracks only peers that this node has sent requests to, because anyone on the bus can use any name. */
function trackSender({ names, alive }: Running, { from, frame }: BusMessage): void {
  const key = keyOf(from);
  if (!names.has(key)) return;
  names.set(key, from);
  if (frame.end === undefined) alive.add(key);
  else alive.delete(key);
}

function rejectPending({ livenessTimer, peers }: Running): void {
  clearInterval(livenessTimer);
  for (const peer of peers.values()) peer.end(stopped());
}

/** The requests and replies of another peer, and whether it is still there. */
class BusPeer extends RpcChannel {
  #process: string | null = null;
  /** How many checks have passed since it sent something. */
  #silentChecks = 0;

  /** It sent something. If that comes from a new process, requests to the former one will not be answered. */
  heard(process: string): void {
    this.#silentChecks = 0;
    if (this.#process !== null && this.#process !== process) this.ended(this.#process);
    this.#process = process;
  }

  /** The process with this number has ended; another one may have taken its place. */
  ended(process: string): void {
    if (this.#process === null || this.#process === process) this.end(unreachable(this.ip));
  }

  unheard(): void {
    this.rejectPending(unreachable(this.ip));
  }

  /** Fails the pending requests of a peer that has been silent for too long. Returns whether to ping it. */
  checkLiveness(isAlive: boolean): boolean {
    this.#silentChecks = this.isWaiting ? this.#silentChecks + 1 : 0;
    if (this.#silentChecks > (isAlive ? MAX_SILENT_CHECKS_IF_ALIVE : MAX_SILENT_CHECKS)) this.unheard();
    return this.isWaiting && this.#silentChecks % 2 === 0;
  }
}

export function isBusMessage(message: unknown): message is BusMessage {
  if (typeof message !== 'object' || message === null) return false;
  const { from, process, to, frame } = message as Partial<Record<keyof BusMessage, unknown>>;
  const isFor = to === null || (Array.isArray(to) && to.every((ip) => typeof ip === 'string'));
  return (
    typeof from === 'string' &&
    typeof process === 'string' &&
    isFor &&
    typeof frame === 'object' &&
    frame !== null
  );
}

function unreachable(ip: string): RaftError {
  return new RaftError('UNREACHABLE', `${ip} does not run, or was restarted`, { ip });
}
