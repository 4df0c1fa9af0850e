import type { RaftError, RaftErrorCode } from '../../core/errors.js';
import type { Draft, RaftRequest } from '../../core/messages.js';
import type { CommonMetrics, LinkMetrics, ReceivedMetrics, SentMetrics } from '../../wire/metrics-reply.js';

type RequestType = RaftRequest['type'];
type Failure = Pick<RaftError, 'code' | 'message'>;

interface Link {
  roundTripMs: number | null;
  smoothedMs: number | null;
  answeredAt: number | null;
  /** Why its last request failed or was refused, and since when; null once it answers one without refusing. */
  problem: (Failure & { readonly since: number }) | null;
}

const NEW_LINK: Readonly<Link> = { roundTripMs: null, smoothedMs: null, answeredAt: null, problem: null };

/** Refusals of a peer that takes no part. All others are a normal part of the protocol. */
const PROBLEMS: ReadonlySet<unknown> = new Set<RaftErrorCode>([
  'DUPLICATE_PEER',
  'REJOINING',
  'UNAUTHORIZED',
  'UNKNOWN_PEER',
  'UNSUPPORTED',
]);

/** How much a new round trip counts in the smoothed one. */
const WEIGHT = 1 / 8;

/** How many characters to keep of another peer's message. */
const MAX_TEXT = 300;

/** Counts the requests that are sent and received. That takes a few additions for each, and allocates nothing. */
export class RpcStats {
  readonly #sent: Partial<Record<RequestType, Draft<SentMetrics>>> = {};
  readonly #received: Partial<Record<RequestType | 'unknown', Draft<ReceivedMetrics>>> = {};
  readonly #links = new Map<string, Link>();

  /** `from` answered a request that was sent at `sentAt`. */
  answered(from: string, type: RequestType, reply: unknown, sentAt: number, now: number): void {
    const sent = this.#sentOf(type);
    const link = this.#linkOf(from);
    const isHeartbeat = type === 'beat' || type === 'beats';
    link.answeredAt = now;
    if (isErrorReply(reply)) {
      sent.refused++;
      if (PROBLEMS.has(reply.code) || (isHeartbeat && reply.code !== 'OUT_OF_DATE'))
        recordProblem(link, reply, now);
    } else {
      sent.answered++;
      link.problem = null;
    }
    if (!isHeartbeat) return;
    const ms = now - sentAt;
    link.smoothedMs = link.smoothedMs === null ? ms : link.smoothedMs + (ms - link.smoothedMs) * WEIGHT;
    link.roundTripMs = ms;
  }

  /** A request to `to` ended without an answer. With `NOT_RUNNING` this peer itself was stopped. */
  unanswered(to: string, type: RequestType, error: Failure, now: number): void {
    const sent = this.#sentOf(type);
    if (error.code === 'TIMEOUT') sent.timedOut++;
    else sent.failed++;
    if (error.code !== 'NOT_RUNNING') recordProblem(this.#linkOf(to), error, now);
  }

  received(type: RequestType | 'unknown', isRefused: boolean): void {
    this.#received[type] ??= { answered: 0, refused: 0 };
    if (isRefused) this.#received[type].refused++;
    else this.#received[type].answered++;
  }

  metrics(): Pick<CommonMetrics, 'sent' | 'received'> {
    return { sent: structuredClone(this.#sent), received: structuredClone(this.#received) };
  }

  linkTo(ip: string, now: number): LinkMetrics {
    const { roundTripMs, smoothedMs, answeredAt, problem } = this.#links.get(ip) ?? NEW_LINK;
    return {
      ip,
      roundTripMs,
      smoothedRoundTripMs: smoothedMs,
      silentMs: answeredAt === null ? null : now - answeredAt,
      problem: problem && { code: problem.code, message: problem.message, sinceMs: now - problem.since },
    };
  }

  #sentOf(type: RequestType): Draft<SentMetrics> {
    this.#sent[type] ??= { answered: 0, refused: 0, timedOut: 0, failed: 0 };
    return this.#sent[type];
  }

  #linkOf(ip: string): Link {
    const known = this.#links.get(ip);
    if (known !== undefined) return known;
    const link = { ...NEW_LINK };
    this.#links.set(ip, link);
    return link;
  }
}

function recordProblem(link: Link, { code, message }: Failure, now: number): void {
  link.problem = { code, message: String(message).slice(0, MAX_TEXT), since: link.problem?.since ?? now };
}

function isErrorReply(reply: unknown): reply is Failure {
  return typeof reply === 'object' && reply !== null && 'code' in reply;
}
