import type { RaftRequest } from '../../core/messages.js';
import { isSameIp, keyOf } from '../../core/spelling.js';
import { aborted, stopped } from '../shared/rpc-channel.js';
import type { Link } from './link.js';

/** How long to wait before dialing a peer again that could not be reached, in ms: at first, and at most. */
const FIRST_PAUSE_MS = 20;
const MOST_PAUSE_MS = 250;

/** The most connections: more than there are peers. Without a secret anybody can open some. */
const MAX_LINKS = 2_000;

export type Dial = (to: string, signal: AbortSignal) => Promise<Link>;

interface Absent {
  readonly waiting: Set<{ resolve(link: Link): void; reject(error: unknown): void }>;
  isDialed: boolean;
  failures: number;
  /** When it may be dialed again, in ms of `performance.now()`, and why it could not be reached. */
  pauseEnds: number;
  cause: unknown;
}

/** The connections of one peer: one to each other peer, no matter which of the two dialed. */
export class Links {
  readonly #local: string;
  readonly #dial: Dial;
  readonly #open = new Map<string, Link>();
  readonly #absent = new Map<string, Absent>();
  /** All connections that have not ended, including those that were replaced. */
  readonly #all = new Set<Link>();
  readonly #stopped = new AbortController();
  readonly #pingMs: number;
  #livenessTimer: NodeJS.Timeout | undefined;

  /** @param pingMs how often to check that the other ends are still there, in ms */
  constructor(local: string, dial: Dial, pingMs: number) {
    this.#local = local;
    this.#dial = dial;
    this.#pingMs = pingMs;
  }

  /**
   * Asks the peer `to`, over the present connection or a new one.
   *
   * @throws RaftError `ABORTED`, `UNREACHABLE`, `TOO_LARGE`, or the error of `dial`
   */
  async request(to: string, request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    const link = this.#openTo(to) ?? (await this.#connected(to, signal));
    return link.ask(request, signal);
  }

  /** Whether there are too many connections to accept another one. */
  get isFull(): boolean {
    return this.#all.size >= MAX_LINKS;
  }

  /** Adds a new connection. It is used as soon as the other end has proven who it is. */
  add(link: Link): void {
    const look = (): void => {
      for (const each of this.#all) each.checkLiveness();
    };
    // After a pause of this process, first read what came meanwhile. Otherwise the other ends would be given up.
    this.#livenessTimer ??= setInterval(() => setImmediate(look), this.#pingMs).unref();
    this.#all.add(link);
    link.onEnd = () => {
      this.#all.delete(link);
      const key = keyOf(link.peer.ip);
      if (this.#open.get(key) === link) this.#open.delete(key);
    };
    if (link.isProven) this.#use(link);
    else link.onProven = () => this.#use(link);
  }

  #use(link: Link): void {
    const { ip } = link.peer;
    const former = this.#openTo(ip);
    const isBetter = former === null || this.#isBetter(link, former);
    if (isBetter) this.#open.set(keyOf(ip), link);
    const better = isBetter ? link : former;
    const other = isBetter ? former : link;
    // From then on the other end sends no requests over the other connection.
    if (other !== null && letsGo(better, other)) better.whenCaughtUp(() => other.retire());
    for (const { resolve } of this.#absent.get(keyOf(ip))?.waiting ?? []) resolve(better);
    this.#absent.delete(keyOf(ip));
  }

  /** Rejects all requests, those under way and those to come. */
  close(): void {
    this.#stopped.abort();
    for (const link of this.#all) link.rejectPending(stopped());
    for (const { waiting } of this.#absent.values()) for (const { reject } of waiting) reject(stopped());
  }

  /** Waits a little for open replies; resolves when every connection has ended. */
  async end(): Promise<void> {
    clearInterval(this.#livenessTimer);
    await Promise.all([...this.#all].map((link) => link.close()));
  }

  #openTo(ip: string): Link | null {
    const link = this.#open.get(keyOf(ip));
    return link?.isOpen === true ? link : null;
  }

  /**
   * Whether `link` replaces `former`. Both ends must keep the same one. Of two connections between the same processes, that is the one
   * which the peer with the smaller ip dialed. If the same end dialed twice, it has lost the former one. If two processes have the same
   * ip, the one at the address of that ip counts, else the one that came last.
   */
  #isBetter(link: Link, former: Link): boolean {
    if (link.peer.process !== former.peer.process) return link.isDialed || !former.isDialed;
    return link.isDialed === former.isDialed || link.isDialed === this.#local < link.peer.ip;
  }

  async #connected(to: string, signal: AbortSignal): Promise<Link> {
    if (this.#stopped.signal.aborted) throw stopped();
    if (signal.aborted) throw aborted(to, signal.reason);
    const absent = this.#absent.get(keyOf(to)) ?? newAbsent();
    this.#absent.set(keyOf(to), absent);
    if (!absent.isDialed && absent.pauseEnds > performance.now()) throw absent.cause;
    if (!absent.isDialed) void this.#call(to, absent);
    let abort = (): void => {};
    const found = new Promise<Link>((resolve, reject) => {
      abort = () => reject(aborted(to, signal.reason));
      signal.addEventListener('abort', abort, { once: true });
      absent.waiting.add({ resolve, reject });
    });
    return found.finally(() => signal.removeEventListener('abort', abort));
  }

  async #call(to: string, absent: Absent): Promise<void> {
    absent.isDialed = true;
    try {
      const link = await this.#dial(to, this.#stopped.signal);
      if (this.#stopped.signal.aborted) link.cut();
      else this.add(link);
      // A peer asks itself only to find out whether another process has its ip. That takes one answer.
      if (isSameIp(to, this.#local)) link.retire();
    } catch (error) {
      absent.isDialed = false;
      absent.cause = error;
      absent.pauseEnds = performance.now() + pauseAfter(absent.failures++);
      for (const { reject } of absent.waiting) reject(error);
      absent.waiting.clear();
    }
  }
}

/**
 * Whether this end closes `other`. Between the same two processes, that is up to the end that dialed `better`, because it can find out
 * when both ends use that one. A connection that another process dialed is left to that process.
 */
function letsGo(better: Link, other: Link): boolean {
  return better.peer.process === other.peer.process ? better.isDialed : other.isDialed;
}

function newAbsent(): Absent {
  return { waiting: new Set(), isDialed: false, failures: 0, pauseEnds: 0, cause: null };
}

/** The pause grows with each failure, and is partly random, so that peers that lost the same one do not all dial at once. */
function pauseAfter(failures: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** failures, MOST_PAUSE_MS) * (0.5 + Math.random() / 2);
}
