import { type ErrorReply, RaftError } from '../../core/errors.ts';
import type { PeerReply, RaftRequest } from '../../core/messages.ts';
import { MESSAGE_FORMAT } from '../../wire/decode.ts';
import type { Clock } from '../clock.ts';
import { type SizeLimitHooks, SizeLimitWatch } from '../health/size-limit.ts';
import { reasonOf } from '../reason.ts';
import { RpcStats } from '../reporting/rpc-stats.ts';
import type { Transport } from '../transport.ts';

/**
 * When a request goes to several peers, at most this many peers share one abort signal. Node.js warns when a
 * signal has more than ten listeners, and a transport may add two for each request.
 */
const MAX_PEERS_PER_SIGNAL = 5;

type Outbound = Omit<Transport, 'start' | 'stop'>;

/** Sends requests with deadlines. Each request settles exactly once, even if the transport misbehaves. */
export class RpcClient {
  readonly #transport: Outbound;
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  readonly #rpcStats: RpcStats;
  readonly #members: () => readonly string[];
  /**
   * The peers whose member list lacks this node. Requests to these peers carry this node's own member list,
   * so that the peers can report the mismatch.
   */
  readonly #unlistedBy = new Set<string>();
  readonly #open = new Set<OpenRequest>();
  #sizeLimit: SizeLimitWatch | null = null;

  /**
   * @param deadlineMs the default request timeout
   * @param members returns the ids in the local member list
   */
  constructor(
    transport: Outbound,
    clock: Clock,
    deadlineMs: number,
    rpcStats: RpcStats = new RpcStats(),
    members: () => readonly string[] = () => [],
  ) {
    this.#transport = transport;
    this.#clock = clock;
    this.#deadlineMs = deadlineMs;
    this.#rpcStats = rpcStats;
    this.#members = members;
  }

  /** Calls `report` whenever the transport seems to have a size limit that it has not declared. */
  watchSizeLimit(report: SizeLimitHooks['report']): void {
    const { maxRequestBytes, inProcess } = this.#transport;
    if (maxRequestBytes !== undefined || inProcess === true) return;
    const probe = (ip: string): Promise<unknown> => this.ask(ip, { type: 'peer' });
    this.#sizeLimit = new SizeLimitWatch({ clock: this.#clock, probe, report });
  }

  /**
   * Sends a request and resolves with the unvalidated reply.
   *
   * @param deadlineMs the timeout; with Infinity, the request waits until the connection closes
   * @throws RaftError `TIMEOUT`, `UNREACHABLE`, `NOT_RUNNING` (from `abortAll`), or a RaftError from the
   *   transport
   */
  ask(to: string, request: RaftRequest, deadlineMs?: number): Promise<unknown> {
    return new Promise((resolve, reject) => this.begin([to], request, resolve, reject, deadlineMs));
  }

  /** Sends a request to each of `to`, and calls `answered` or `failed` exactly once per peer. */
  begin(
    to: readonly string[],
    request: RaftRequest,
    answered: ReplyCallback,
    failed: FailureCallback,
    deadlineMs: number = this.#deadlineMs,
  ): void {
    const sent = withFormat(request);
    for (let at = 0; at < to.length; at += MAX_PEERS_PER_SIGNAL) {
      const some = to.slice(at, at + MAX_PEERS_PER_SIGNAL);
      const open = new OpenRequest(some, request, this.#clock.now(), answered, failed);
      this.#startDeadline(open, deadlineMs);
      for (const ip of some) {
        const whole = this.#unlistedBy.has(ip) ? { ...sent, members: this.#members() } : sent;
        void this.#send(ip, whole, open);
      }
    }
  }

  /** Like `begin`, but uses a single broadcast if the transport supports it. */
  publish(
    to: readonly string[],
    request: RaftRequest,
    answered: ReplyCallback,
    failed: FailureCallback,
  ): void {
    if (this.#transport.broadcast === undefined) {
      this.begin(to, request, answered, failed);
      return;
    }
    const open = new OpenRequest(to, request, this.#clock.now(), answered, failed);
    this.#startDeadline(open, this.#deadlineMs);
    const onReply = (from: string, reply: unknown): void => {
      this.#onReply(open, from, reply);
      // Abort the signal once every peer has replied, because the transport keeps listening for replies until
      // the signal is aborted.
      if (open.pending.size === 0) open.abort(ANSWERED);
    };
    try {
      this.#transport.broadcast(to, withFormat(request), { signal: open.signal, answered: onReply });
    } catch (cause) {
      for (const ip of to) this.#onFailure(open, ip, cause);
    }
  }

  abortAll(error: RaftError): void {
    for (const open of [...this.#open]) this.#abort(open, () => error);
  }

  #startDeadline(open: OpenRequest, deadlineMs: number): void {
    const late = (ip: string): RaftError =>
      new RaftError('TIMEOUT', `no response from ${ip} within ${deadlineMs} ms`, { ip });
    if (deadlineMs !== Infinity)
      open.cancelTimer = this.#clock.setTimer(() => this.#abort(open, late), deadlineMs);
    this.#open.add(open);
  }

  #abort(open: OpenRequest, errorFor: (ip: string) => RaftError): void {
    const pending = [...open.pending];
    const errors = pending.map(errorFor);
    open.abort(errors[0]);
    for (const [at, ip] of pending.entries()) this.#onFailure(open, ip, errors[at]);
  }

  async #send(to: string, request: RaftRequest, open: OpenRequest): Promise<void> {
    let reply: unknown;
    try {
      reply = await this.#transport.request(to, request, { signal: open.signal });
    } catch (cause) {
      this.#onFailure(open, to, cause);
      return;
    }
    this.#onReply(open, to, reply);
  }

  #onReply(open: OpenRequest, from: string, reply: unknown): void {
    if (!this.#settle(open, from)) return;
    if (saysUnlisted(reply)) this.#unlistedBy.add(from);
    else if (this.#unlistedBy.size > 0) this.#unlistedBy.delete(from);
    this.#rpcStats.answered(from, open.request.type, reply, open.sentAt, this.#clock.now());
    this.#sizeLimit?.onReply(from, open.request);
    open.answered(reply, from);
  }

  #onFailure(open: OpenRequest, to: string, cause: unknown): void {
    if (!this.#settle(open, to)) return;
    const error =
      cause instanceof RaftError
        ? cause
        : new RaftError('UNREACHABLE', `no response from ${to}: ${reasonOf(cause)}`, { ip: to, cause });
    this.#rpcStats.unanswered(to, open.request.type, error, this.#clock.now());
    this.#sizeLimit?.onFailure(to, open.request, open.sentAt, error);
    open.failed(error, to);
  }

  /** Marks the request to `ip` as settled. Returns false if it already was. */
  #settle(open: OpenRequest, ip: string): boolean {
    if (!open.pending.delete(ip)) return false;
    if (open.pending.size === 0) {
      open.cancelTimer();
      this.#open.delete(open);
    }
    return true;
  }
}

function withFormat(request: RaftRequest): RaftRequest & { readonly v: number } {
  // Put the `v` property before the spread, because adding a property after a spread is ten times slower.
  return { v: MESSAGE_FORMAT, ...request };
}

/** Receives a reply that has not been validated yet. */
type ReplyCallback = (reply: unknown, from: string) => void;

type FailureCallback = (error: RaftError, to: string) => void;

/** The abort reason for a broadcast that every peer has answered. */
const ANSWERED = new RaftError('ABORTED', 'the broadcast was closed because every peer has replied');

/** A request to several peers, which share one timer and one abort signal. */
class OpenRequest {
  readonly request: RaftRequest;
  readonly sentAt: number;
  readonly answered: ReplyCallback;
  readonly failed: FailureCallback;
  cancelTimer: () => void = () => {};
  /** The peers that have neither answered nor failed yet. */
  readonly pending: Set<string>;
  readonly #controller = new AbortController();

  constructor(
    to: readonly string[],
    request: RaftRequest,
    sentAt: number,
    answered: ReplyCallback,
    failed: FailureCallback,
  ) {
    this.pending = new Set(to);
    this.request = request;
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

/**
 * Whether an undecoded reply says that this node is missing from the peer's member list. For a batch from a
 * host, only the first reply is checked, because a host gives the same answer for all groups.
 */
function saysUnlisted(reply: unknown): boolean {
  const first = (reply as { readonly replies?: readonly unknown[] } | null)?.replies?.[0] ?? reply;
  const { code, senderRole } = (first ?? {}) as Partial<ErrorReply & PeerReply>;
  return code === 'UNKNOWN_PEER' || senderRole === 'unlisted';
}
