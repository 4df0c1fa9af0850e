import type { RaftError, RaftErrorCode } from '../../core/errors.ts';
import type { Draft, RaftRequest } from '../../core/messages.ts';
import type { CommonMetrics, LinkMetrics, ReceivedMetrics, SentMetrics } from '../../wire/metrics-reply.ts';

type RequestType = RaftRequest['type'];
type Failure = Pick<RaftError, 'code' | 'message'>;

interface Link {
  roundTripMs: number | null;
  smoothedMs: number | null;
  answeredAt: number | null;
  /**
   * The latest error, together with the time at which the failures began. It is cleared by a successful
   * reply.
   */
  problem: (Failure & { readonly since: number }) | null;
  /** The latest malformed or misrouted message. It outlasts replies of other types, which may be intact. */
  badMessage: BadMessage | null;
}

interface BadMessage extends Failure {
  /** The type of this node's request, or null for an inbound request. */
  readonly type: RequestType | null;
  readonly since: number;
  readonly until: number;
}

const NEW_LINK: Readonly<Link> = {
  roundTripMs: null,
  smoothedMs: null,
  answeredAt: null,
  problem: null,
  badMessage: null,
};

/** Errors that mean a peer is not participating. Other rejections are normal protocol traffic. */
const PROBLEMS: ReadonlySet<unknown> = new Set<RaftErrorCode>([
  'DUPLICATE_PEER',
  'REJOINING',
  'UNAUTHORIZED',
  'UNKNOWN_PEER',
  'UNSUPPORTED',
]);

/** The weight of a new sample in the smoothed round-trip time. */
const WEIGHT = 1 / 8;

/** A peer's error message is truncated to this length. */
const MAX_TEXT = 300;

/** Counts requests and tracks the link to each peer. It runs for every message, so it avoids allocation. */
export class RpcStats {
  readonly #sent: Partial<Record<RequestType, Draft<SentMetrics>>> = {};
  readonly #received: Partial<Record<RequestType | 'unknown', Draft<ReceivedMetrics>>> = {};
  readonly #links = new Map<string, Link>();

  /** Records a reply, which may be an error reply. */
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

  /**
   * Records a request that got no reply. A `NOT_RUNNING` error is not recorded against the peer, because that
   * error means that this node has stopped.
   */
  unanswered(to: string, type: RequestType, error: Failure, now: number): void {
    const sent = this.#sentOf(type);
    if (error.code === 'TIMEOUT') sent.timedOut++;
    else sent.failed++;
    if (error.code === 'NOT_RUNNING') return;
    const link = this.#linkOf(to);
    link.badMessage = null;
    recordProblem(link, error, now);
  }

  /** Records a malformed or misrouted message as the problem of its link, for at most `forMs`. */
  badMessage(
    ip: string,
    type: RequestType | null,
    { code, message }: Failure,
    now: number,
    forMs: number,
  ): void {
    const link = this.#linkOf(ip);
    const since = badMessageOf(link, now)?.since ?? now;
    link.badMessage = { code, message: message.slice(0, MAX_TEXT), type, since, until: now + forMs };
  }

  /** Records that a reply was decoded. A heartbeat's reply clears any bad message, as a leader sends little else. */
  validReply(from: string, type: RequestType): void {
    const link = this.#linkOf(from);
    if (type === 'beat' || type === 'beats' || type === link.badMessage?.type) link.badMessage = null;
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
    const link = this.#links.get(ip) ?? NEW_LINK;
    const { roundTripMs, smoothedMs, answeredAt } = link;
    const problem = badMessageOf(link, now) ?? link.problem;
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

function badMessageOf({ badMessage }: Link, now: number): BadMessage | null {
  return badMessage !== null && now < badMessage.until ? badMessage : null;
}

function recordProblem(link: Link, { code, message }: Failure, now: number): void {
  link.problem = { code, message: String(message).slice(0, MAX_TEXT), since: link.problem?.since ?? now };
}

function isErrorReply(reply: unknown): reply is Failure {
  return typeof reply === 'object' && reply !== null && 'code' in reply;
}
