import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isIPv6 } from 'node:net';
import { RaftError, type RaftErrorCode } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';

/**
 * The type of all bodies between peers. It is not `application/json`, so that the body parsers of your application leave them alone: the
 * signature covers their bytes. And a web page cannot send this type to another origin without a preflight request, which nobody answers.
 */
export const CONTENT_TYPE = 'application/vnd.raftbeat+json';

/** The peer that a request is for. Its address may belong to another peer by now, whose vote must not count twice. */
export const TO_HEADER = 'x-raftbeat-to';

/** The status of an answer by another peer than the request was for (RFC 9110, section 15.5.20). */
export const MISDIRECTED = 421;

export function asHeader(ip: string): string {
  return encodeURIComponent(Buffer.from(ip).toString());
}

/** Decodes a header that `asHeader` wrote. Returns null if it is missing or malformed. */
export function textIn(headers: IncomingHttpHeaders, name: string): string | null {
  const header = headers[name];
  if (typeof header !== 'string' || header === '') return null;
  try {
    return decodeURIComponent(header);
  } catch {
    return null;
  }
}

/** The HTTP methods of each kind of request. `GET` is for people and health checks, and changes nothing. */
export const METHODS: Readonly<Record<Exclude<RaftRequest['type'], 'metrics'>, readonly string[]>> = {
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
  nacosGet: ['POST'],
  nacosCommit: ['POST'],
  nacosDelete: ['POST'],
  nacosPublish: ['POST'],
  nacosRemove: ['POST'],
};

/** The status of each code. All others have 500. */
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

/** Returns the HTTP status of a refusal. It is for proxies and people, because peers read the code. */
export function statusOf(code: string): number {
  return (Object.hasOwn(STATUSES, code) && STATUSES[code]) || 500;
}

/** Returns the media type of a message without parameters, or an empty text. */
export function mediaType(message: IncomingMessage): string {
  return (message.headers['content-type'] ?? '').split(';', 1)[0]?.trim().toLowerCase() ?? '';
}

export interface Endpoint {
  /** A name or an address; an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
}

/** Whether a host name or IP address (without brackets) is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|::1|(?:::ffff:)?127(?:\.\d+){3})$/i.test(host);
}

/** Reads `host:port`, with or without brackets around an IPv6 address. Returns null for anything else. */
export function parseEndpoint(address: string): Endpoint | null {
  const match = /^(?:\[([\da-f:.]+)\]|([^\s/?#@[\]]+)):(\d{1,5})$/i.exec(address);
  const host = match?.[1] ?? match?.[2] ?? ':';
  const port = Number(match?.[3]);
  const isHost = isIPv6(host) || !host.includes(':');
  return isHost && port >= 1 && port <= 65_535 ? { host, port } : null;
}

/** @throws RaftError `BAD_OPTION` with what to write in `option`, unless `address` has the right form */
export function checkEndpoint(option: string, address: string): void {
  if (parseEndpoint(address) !== null) return;
  const host = address.replace(/^\w+:\/+/, '').replace(/[/?#].*$/, '');
  const meant = [host, `${host}:7001`, host.replace(/:\d*$/, ':7001')].find(
    (it) => parseEndpoint(it) !== null,
  );
  throw new RaftError(
    'BAD_OPTION',
    `${option}: expected host:port with a port from 1 to 65535, got '${address}'; write '${meant ?? '10.0.0.1:7001'}', for example, or give the transport the option address`,
  );
}
