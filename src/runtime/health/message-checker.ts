import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import { otherSender, wrongSenderError } from '../../core/reply-sender.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import type { RpcStats } from '../reporting/rpc-stats.ts';
import { lostFromExchange, lostFromRequest } from './lost-fields.ts';
import type { RaftWarning } from './warnings.ts';

const REPEAT_WARNING_MS = 600_000;

/** For how many election timeouts health reports a bad message that does not recur. */
const REPORTED_TIMEOUTS = 10;

const ADVICE = 'Check that the transport delivers each request and reply unchanged, as a parsed object';

/** The node or host whose messages are checked. */
export interface MessageOwner {
  readonly rpcStats: RpcStats;
  readonly members: () => readonly string[];
  readonly warn: (warning: RaftWarning) => void;
}

type Failure = Pick<RaftError, 'code' | 'message'>;
type CheckerOptions = Pick<ResolvedRuntimeOptions, 'ip' | 'clock' | 'timing'>;

/**
 * Reports messages that a transport has damaged or delivered to the wrong member. To the core they are just
 * lost, so a running peer would otherwise appear to be down.
 */
export class MessageChecker {
  readonly #options: CheckerOptions;
  readonly #owner: MessageOwner;
  readonly #warnedAt = new Map<string, number>();
  readonly #responders = new Set<string>();

  constructor(options: CheckerOptions, owner: MessageOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  /**
   * Returns the result of `decode`, which decodes the reply `raw` from the peer `from`. A reply that shows
   * the loss of an optional field is reported but still used, because the cluster may work without that field.
   *
   * @throws RaftError `BAD_REPLY` if the reply names another member (D6), or the error of `decode`
   */
  readReply<T>(from: string, request: RaftRequest, raw: unknown, decode: () => T): T {
    const { type } = request;
    const other = otherSender(from, (raw as Named)?.ip, this.#owner.members());
    if (other !== undefined) {
      const error = wrongSenderError(from, other);
      this.#report(from, type, error);
      throw error;
    }
    try {
      const decoded = decode();
      this.#responders.add(from);
      const lost = lostFromExchange(request, raw);
      if (lost === null) this.#owner.rpcStats.validReply(from, type);
      else this.#reportMalformed(from, type, 'message to or from', { code: 'BAD_REPLY', message: lost });
      return decoded;
    } catch (cause) {
      const error = cause as RaftError;
      if (error.code === 'BAD_REPLY') this.#reportMalformed(from, type, 'reply from', error);
      if (error.code === 'BAD_REQUEST') this.#reportMalformed(from, type, 'request to', error);
      throw error;
    }
  }

  /** Whether `readReply` has accepted a reply from `ip`. */
  hasAnswered(ip: string): boolean {
    return this.#responders.has(ip);
  }

  /** Reports a decoded inbound request that has lost an optional field. */
  checkRequest(request: RaftRequest): void {
    if (request.type === 'groups') for (const inner of request.requests) this.checkRequest(inner.request);
    const lost = lostFromRequest(request);
    if (lost !== null && 'peer' in request)
      this.#reportRequest(request.peer.ip, { code: 'BAD_REQUEST', message: lost });
  }

  /**
   * Reports an inbound request that could not be decoded, if it seems to come from another member.
   *
   * @param from the sender according to the transport, which need not be a node id
   */
  onUndecodable(raw: unknown, from: unknown, error: unknown): void {
    if (!(error instanceof RaftError) || error.code !== 'BAD_REQUEST') return;
    const { type, peer, ip } = (raw ?? {}) as { type?: unknown; peer?: Named; ip?: unknown };
    this.#reportRequest((type === 'beats' ? ip : peer?.ip) ?? from, error);
  }

  /** Reports requests of one type that fail because of their size, or that of their replies. */
  readonly onOversized = (ip: string, type: RaftRequest['type'], message: string): void =>
    this.#report(ip, type, { code: 'TOO_LARGE', message });

  #reportRequest(named: unknown, error: Failure): void {
    if (typeof named !== 'string' || isSameNodeId(named, this.#options.ip)) return;
    const sender = this.#owner.members().find((member) => isSameNodeId(member, named));
    if (sender !== undefined) this.#reportMalformed(sender, null, 'request from', error);
  }

  #reportMalformed(ip: string, type: RaftRequest['type'] | null, what: string, error: Failure): void {
    const message = `a ${what} ${ip} arrived malformed (${error.message}). ${ADVICE}`;
    this.#report(ip, type, { code: error.code, message });
  }

  #report(ip: string, type: RaftRequest['type'] | null, failure: Failure): void {
    const { clock, timing } = this.#options;
    const now = clock.now();
    this.#owner.rpcStats.badMessage(ip, type, failure, now, REPORTED_TIMEOUTS * timing.leaderTimeoutMs);
    if (now - (this.#warnedAt.get(ip) ?? -Infinity) < REPEAT_WARNING_MS) return;
    this.#warnedAt.set(ip, now);
    this.#owner.warn({ code: 'BAD_MESSAGE', message: failure.message });
  }
}

/** An undecoded value that may name a node. */
type Named = { readonly ip?: unknown } | null | undefined;
