import { type ErrorReply, RaftError } from '../core/errors.js';
import type { PeerReply, RaftRequest } from '../core/messages.js';
import { MESSAGE_FORMAT } from '../wire/decode.js';
import type { Clock } from './clock.js';
import { Traffic } from './health/rpc-stats.js';
import { reasonOf } from './reason.js';
import type { Transport } from './transport.js';

/** How many peers share a signal. Node warns when it has more than ten listeners, and a transport may add two for each request. */
const MAX_SHARING = 5;

/** Sends requests to other peers, each with a deadline. Whatever the transport does, each request ends exactly once. */
export class RpcClient {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  readonly #traffic: Traffic;
  readonly #members: () => readonly string[];
  /** Peers that do not know this one. Requests to them carry its list of members, so that they can report the difference. */
  readonly #estranged = new Set<string>();
  readonly #open = new Set<OpenRequest>();

  /**
   * @param deadlineMs how long to wait for an answer, in ms
   * @param traffic counts the requests
   * @param members returns the ips that this peer lists as members
   */
  constructor(
    transport: Transport,
    clock: Clock,
    deadlineMs: number,
    traffic: Traffic = new Traffic(),
    members: () => readonly string[] = () => [],
  ) {
    this.#transport = transport;
    this.#clock = clock;
    this.#deadlineMs = deadlineMs;
    this.#traffic = traffic;
    this.#members = members;
  }

  /**
   * Asks `to`; resolves with its answer, unchecked.
   *
   * @param deadlineMs how long to wait for the answer, in ms; infinity: until the connection is lost
   * @throws RaftError `TIMEOUT`, `NOT_RUNNING` (by `abortAll`), `UNREACHABLE`, or any RaftError of the transport
   */
  ask(to: string, request: RaftRequest, deadlineMs?: number): Promise<unknown> {
    return new Promise((resolve, reject) => this.begin([to], request, resolve, reject, deadlineMs));
  }

  /** Asks all of `to`. Calls either `answered` or `failed` for each of them, once. */
  begin(
    to: readonly string[],
    request: RaftRequest,
    answered: Answered,
    failed: Failed,
    deadlineMs: number = this.#deadlineMs,
  ): void {
    const sent = withFormat(request);
    for (let at = 0; at < to.length; at += MAX_SHARING) {
      const some = to.slice(at, at + MAX_SHARING);
      const open = new OpenRequest(some, request.type, this.#clock.now(), answered, failed);
      this.#wait(open, deadlineMs);
      for (const ip of some) {
        const whole = this.#estranged.has(ip) ? { ...sent, members: this.#members() } : sent;
        void this.#ask(ip, whole, open);
      }
    }
  }

  /** Does the same as `begin`, but publishes the request once for all, if the transport can do that. */
  publish(to: readonly string[], request: RaftRequest, answered: Answered, failed: Failed): void {
    if (this.#transport.broadcast === undefined) {
      this.begin(to, request, answered, failed);
      return;
    }
    const open = new OpenRequest(to, request.type, this.#clock.now(), answered, failed);
    this.#wait(open, this.#deadlineMs);
    const heard = (from: string, reply: unknown): void => {
      this.#answered(open, from, reply);
      // The transport waits for answers until then.
      if (open.silent.size === 0) open.abort(ANSWERED);
    };
    try {
      this.#transport.broadcast(to, withFormat(request), { signal: open.signal, answered: heard });
    } catch (cause) {
      for (const ip of to) this.#failed(open, ip, cause);
    }
  }

  abortAll(error: RaftError): void {
    for (const open of [...this.#open]) this.#abort(open, () => error);
  }

  #wait(open: OpenRequest, deadlineMs: number): void {
    const late = (ip: string): RaftError =>
      new RaftError('TIMEOUT', `no answer from ${ip} within ${deadlineMs} ms`, { ip });
    // A timer of more than MAX_MS would fire at once.
    if (deadlineMs !== Infinity)
      open.cancelTimer = this.#clock.setTimer(() => this.#abort(open, late), deadlineMs);
    this.#open.add(open);
  }

  #abort(open: OpenRequest, errorFor: (ip: string) => RaftError): void {
    const silent = [...open.silent];
    const errors = silent.map(errorFor);
    open.abort(errors[0]);
    for (const [at, ip] of silent.entries()) this.#failed(open, ip, errors[at]);
  }

  async #ask(to: string, request: RaftRequest, open: OpenRequest): Promise<void> {
    let reply: unknown;
    try {
      reply = await this.#transport.request(to, request, { signal: open.signal });
    } catch (cause) {
      this.#failed(open, to, cause);
      return;
    }
    this.#answered(open, to, reply);
  }

  #answered(open: OpenRequest, from: string, reply: unknown): void {
    if (!this.#settles(open, from)) return;
    if (saysUnlisted(reply)) this.#estranged.add(from);
    else if (this.#estranged.size > 0) this.#estranged.delete(from);
    this.#traffic.answered(from, open.type, reply, open.sentAt, this.#clock.now());
    open.answered(reply, from);
  }

  #failed(open: OpenRequest, to: string, cause: unknown): void {
    if (!this.#settles(open, to)) return;
    const error =
      cause instanceof RaftError
        ? cause
        : new RaftError('UNREACHABLE', `no answer from ${to}: ${reasonOf(cause)}`, { ip: to, cause });
    this.#traffic.unanswered(to, open.type, error, this.#clock.now());
    open.failed(error, to);
  }

  /** Notes the outcome for `ip`. Returns false if it had one before: then this one comes too late. */
  #settles(open: OpenRequest, ip: string): boolean {
    if (!open.silent.delete(ip)) return false;
    if (open.silent.size === 0) {
      open.cancelTimer();
      this.#open.delete(open);
    }
    return true;
  }
}

function withFormat(request: RaftRequest): RaftRequest & { readonly v: number } {
  // Put `v` first: to add a field to a copy takes ten times as long.
  return { v: MESSAGE_FORMAT, ...request };
}

/** Called with the answer of the peer `from`, unchecked. */
type Answered = (reply: unknown, from: string) => void;

/** Called with the reason why there is no answer from the peer `to`. */
type Failed = (error: RaftError, to: string) => void;

/** The reason of the signal when all answers to a publication are there. */
const ANSWERED = new RaftError('ABORTED', 'all have answered');

/** A request to several peers, which share one timer and one abort signal. */
class OpenRequest {
  readonly type: RaftRequest['type'];
  readonly sentAt: number;
  readonly answered: Answered;
  readonly failed: Failed;
  cancelTimer: () => void = () => {};
  /** The peers that have neither answered nor failed yet. */
  readonly silent: Set<string>;
  readonly #controller = new AbortController();

  constructor(
    to: readonly string[],
    type: RaftRequest['type'],
    sentAt: number,
    answered: Answered,
    failed: Failed,
  ) {
    this.silent = new Set(to);
    this.type = type;
    this.sentAt = sentAt;
    this.answered = answered;
    this.failed = failed;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: RaftError | undefined): void {
    this.#controller.abort(reason);
  }
}

/** Whether a reply, not yet decoded, says that the peer does not list this node. A host gives the same answer for all groups. */
function saysUnlisted(reply: unknown): boolean {
  const first = (reply as { readonly replies?: readonly unknown[] } | null)?.replies?.[0] ?? reply;
  const { code, senderRole } = (first ?? {}) as Partial<ErrorReply & PeerReply>;
  return code === 'UNKNOWN_PEER' || senderRole === 'unlisted';
}
