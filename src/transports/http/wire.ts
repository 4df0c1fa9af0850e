import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { RaftErrorCode } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';

/**
 * The media type of peer traffic. It is not `application/json`, so that the application's body parsers skip
 * these requests. They must be skipped because the signature covers the raw bytes. In a browser, this media
 * type also forces a CORS preflight, which always fails.
 */
export const CONTENT_TYPE = 'application/vnd.raftbeat+json';

/**
 * The header that names the intended recipient. A node rejects a request that names another node, which can
 * happen after an address has been reassigned. Without this check, a node could vote both under its own id
 * and in place of the intended recipient, and its vote would be counted twice.
 */
export const TO_HEADER = 'x-raftbeat-to';

/** The status for a request that reached the wrong node (RFC 9110, section 15.5.20). */
export const MISDIRECTED = 421;

export function encodeHeader(ip: string): string {
  return encodeURIComponent(Buffer.from(ip).toString());
}

/** Decodes a header that `encodeHeader` wrote. Returns null if it is missing or malformed. */
export function decodeHeader(headers: IncomingHttpHeaders, name: string): string | null {
  const header = headers[name];
  if (typeof header !== 'string' || header === '') return null;
  try {
    return decodeURIComponent(header);
  } catch {
    return null;
  }
}

/**
 * The allowed methods per request type. `GET` is read-only and serves operators and health checks.
 */
export const METHODS: Readonly<
  Record<Exclude<RaftRequest['type'], 'metrics'> | 'schedules', readonly string[]>
> = {
  vote: ['POST'],
  beat: ['POST'],
  transfer: ['POST'],
  writes: ['POST'],
  read: ['POST'],
  member: ['POST'],
  hold: ['POST'],
  beats: ['POST'],
  groups: ['POST'],
  keys: ['POST'],
  datums: ['POST'],
  peer: ['GET', 'HEAD', 'POST'],
  leader: ['GET', 'HEAD', 'POST'],
  state: ['GET', 'HEAD', 'POST'],
  resign: ['POST'],
  members: ['POST'],
  schedules: ['POST'],
  nacosGet: ['POST'],
  nacosCommit: ['POST'],
  nacosDelete: ['POST'],
  nacosPublish: ['POST'],
  nacosRemove: ['POST'],
};

/** Unlisted error codes map to 500. */
const STATUSES: Readonly<Partial<Record<string, number>>> = {
  BAD_REQUEST: 400,
  BAD_TARGET: 400,
  BUSY: 503,
  CONFLICT: 409,
  CONFLICTING_LEADER: 409,
  DUPLICATE_PEER: 409,
  GONE: 410,
  INVALID_STATE: 400,
  NOT_A_VOTER: 400,
  NOT_LEADER: 400,
  NOT_RUNNING: 503,
  NO_LEADER: 503,
  OUTCOME_UNKNOWN: 504,
  OUT_OF_DATE: 409,
  REFUSED_TRANSFER: 400,
  REJOINING: 503,
  TOO_LARGE: 413,
  UNAUTHORIZED: 401,
  UNKNOWN_GROUP: 404,
  UNKNOWN_PEER: 403,
  UNSUPPORTED: 400,
} satisfies Partial<Record<RaftErrorCode, number>>;

/**
 * Maps an error code to an HTTP status for proxies and operators. Peers read the error code from the body
 * instead.
 */
export function statusOf(code: string): number {
  return (Object.hasOwn(STATUSES, code) && STATUSES[code]) || 500;
}

/** Returns the Content-Type without parameters, or an empty string if there is none. */
export function mediaType(message: IncomingMessage): string {
  return (message.headers['content-type'] ?? '').split(';', 1)[0]?.trim().toLowerCase() ?? '';
}
