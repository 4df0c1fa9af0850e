import type { RaftRequest } from '../../core/messages.ts';
import { isSameNodeId, nodeIdKey } from '../../core/node-id.ts';
import { aborted, stopped } from '../shared/rpc-channel.ts';
import type { Link } from './link.ts';

/** The initial reconnect backoff, in ms. */
const MIN_BACKOFF_MS = 20;
/** The maximum reconnect backoff, in ms. */
const MAX_BACKOFF_MS = 250;

/**
 * The connection limit, which is more than any cluster needs. A limit is necessary because, if no secret is
 * configured, any client can open connections.
 */
const MAX_LINKS = 2_000;

export type Dial = (to: string, signal: AbortSignal) => Promise<Link>;

interface DialState {
  readonly waiting: Set<{ resolve(link: Link): void; reject(error: unknown): void }>;
  isDialed: boolean;
  failures: number;
  /** The earliest `performance.now()` time at which to reconnect. Until then, requests fail with `cause`. */
  retryAt: number;
  cause: unknown;
}

/** Maintains one connection per peer, regardless of which side dialed. */
export class Links {
  readonly #local: string;
  readonly #dial: Dial;
  readonly #open = new Map<string, Link>();
  readonly #dialStates = new Map<string, DialState>();
  /** All connections, including those that are superseded or not yet authenticated. */
  readonly #all = new Set<Link>();
  readonly #stopped = new AbortController();
  readonly #pingMs: number;
  #livenessTimer: NodeJS.Timeout | undefined;

  /** @param pingMs the interval between liveness checks */
  constructor(local: string, dial: Dial, pingMs: number) {
    this.#local = local;
    this.#dial = dial;
    this.#pingMs = pingMs;
  }

  /**
   * Sends a request, connecting first if necessary.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `TOO_LARGE`, or any error from `dial`
   */
  async request(to: string, request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    const link = this.#openTo(to) ?? (await this.#connected(to, signal));
    return link.ask(request, signal);
  }

  get isFull(): boolean {
    return this.#all.size >= MAX_LINKS;
  }

  /** Registers a connection. It carries requests only after the peer has authenticated. */
  add(link: Link): void {
    const checkAll = (): void => {
      for (const each of this.#all) each.checkLiveness();
    };
    // Handle pending I/O before each liveness check. Otherwise a pause of this process would make healthy
    // peers look dead.
    this.#livenessTimer ??= setInterval(() => setImmediate(checkAll), this.#pingMs).unref();
    this.#all.add(link);
    link.onEnd = () => {
      this.#all.delete(link);
      const key = nodeIdKey(link.peer.ip);
      if (this.#open.get(key) === link) this.#open.delete(key);
    };
    if (link.isAuthenticated) this.#use(link);
    else link.onAuthenticated = () => this.#use(link);
  }

  #use(link: Link): void {
    const { ip } = link.peer;
    const former = this.#openTo(ip);
    const isBetter = former === null || this.#isBetter(link, former);
    if (isBetter) this.#open.set(nodeIdKey(ip), link);
    const better = isBetter ? link : former;
    const other = isBetter ? former : link;
    // Close the superseded connection only after a round trip on the preferred connection. By then, the peer
    // has also switched to the preferred connection.
    if (other !== null && shouldClose(better, other)) better.whenCaughtUp(() => other.retire());
    for (const { resolve } of this.#dialStates.get(nodeIdKey(ip))?.waiting ?? []) resolve(better);
    this.#dialStates.delete(nodeIdKey(ip));
  }

  /** Rejects pending requests and stops dialing. */
  close(): void {
    this.#stopped.abort();
    for (const link of this.#all) link.rejectPending(stopped());
    for (const { waiting } of this.#dialStates.values()) for (const { reject } of waiting) reject(stopped());
  }

  /** Drains and closes every connection. */
  async end(): Promise<void> {
    clearInterval(this.#livenessTimer);
    await Promise.all([...this.#all].map((link) => link.close()));
  }

  #openTo(ip: string): Link | null {
    const link = this.#open.get(nodeIdKey(ip));
    return link?.isOpen === true ? link : null;
  }

  /**
   * Whether `link` replaces `former`. Both ends must reach the same decision:
   * - If both sides dialed, the connection dialed by the node with the smaller id wins.
   * - If one side dialed twice, that side has lost the older connection, so the newer connection wins.
   * - If two processes claim one id, the connection that this node dialed wins, because it reaches the
   *   process that listens at that id's address. If this rule does not decide, the newer connection wins.
   */
  #isBetter(link: Link, former: Link): boolean {
    if (link.peer.process !== former.peer.process) return link.isDialed || !former.isDialed;
    return link.isDialed === former.isDialed || link.isDialed === this.#local < link.peer.ip;
  }

  async #connected(to: string, signal: AbortSignal): Promise<Link> {
    if (this.#stopped.signal.aborted) throw stopped();
    if (signal.aborted) throw aborted(to, signal.reason);
    const dialState = this.#dialStates.get(nodeIdKey(to)) ?? newDialState();
    this.#dialStates.set(nodeIdKey(to), dialState);
    if (!dialState.isDialed && dialState.retryAt > performance.now()) throw dialState.cause;
    if (!dialState.isDialed) void this.#attemptDial(to, dialState);
    const { promise: found, resolve, reject } = Promise.withResolvers<Link>();
    const abort = (): void => reject(aborted(to, signal.reason));
    signal.addEventListener('abort', abort, { once: true });
    dialState.waiting.add({ resolve, reject });
    return found.finally(() => signal.removeEventListener('abort', abort));
  }

  async #attemptDial(to: string, dialState: DialState): Promise<void> {
    dialState.isDialed = true;
    try {
      const link = await this.#dial(to, this.#stopped.signal);
      if (this.#stopped.signal.aborted) link.terminate();
      else this.add(link);
      // A node connects to its own id only to detect a duplicate node. That takes a single reply, so the
      // connection is not kept.
      if (isSameNodeId(to, this.#local)) link.retire();
    } catch (error) {
      dialState.isDialed = false;
      dialState.cause = error;
      dialState.retryAt = performance.now() + backoffMs(dialState.failures++);
      for (const { reject } of dialState.waiting) reject(error);
      dialState.waiting.clear();
    }
  }
}

/**
 * Whether this node must close `other`, the superseded connection. Normally both connections link the same
 * two processes. The node that dialed `better` then closes `other`, because that node can tell when both
 * nodes have switched to `better`. If the connections lead to different processes, the node that dialed
 * `other` closes it.
 */
function shouldClose(better: Link, other: Link): boolean {
  return better.peer.process === other.peer.process ? better.isDialed : other.isDialed;
}

function newDialState(): DialState {
  return { waiting: new Set(), isDialed: false, failures: 0, retryAt: 0, cause: null };
}

/**
 * Returns an exponential backoff. Jitter is added so that the nodes do not all reconnect to a failed peer at
 * the same time.
 */
function backoffMs(failures: number): number {
  return Math.min(MIN_BACKOFF_MS * 2 ** failures, MAX_BACKOFF_MS) * (0.5 + Math.random() / 2);
}
