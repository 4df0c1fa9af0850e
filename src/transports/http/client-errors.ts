// Diagnoses failed requests for the HTTP and WebSocket clients.
import type { IncomingMessage } from 'node:http';
import { RaftError } from '../../core/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { tryParseJson } from '../../wire/parse-json.ts';
import { answeringId } from '../../wire/phrases.ts';
import { mediaType } from './wire.ts';

/** The statuses with which a proxy reports that its backend is down. */
const GATEWAY_ERRORS: ReadonlySet<unknown> = new Set([502, 503, 504]);

const SIGN_IN_STATUSES: ReadonlySet<unknown> = new Set([301, 302, 303, 307, 308, 401, 403]);

export function unreachable(to: string, cause?: Error): RaftError {
  const reason = cause === undefined ? 'the connection was closed' : reasonOf(cause);
  return new RaftError('UNREACHABLE', `${to} cannot be reached: ${reason}`, { ip: to, cause });
}

export function unreadableReply(to: string, cause: RaftError): RaftError {
  const code = cause.code === 'TOO_LARGE' ? 'BAD_REPLY' : cause.code;
  return new RaftError(code, `cannot read the reply from ${to}: ${reasonOf(cause)}`, { ip: to, cause });
}

/**
 * Creates the error for a response that came from a proxy or another application. Such a response does not
 * show whether the peer has the right secret.
 */
export function foreignReply(to: string, response: IncomingMessage): RaftError {
  const { statusCode } = response;
  if (GATEWAY_ERRORS.has(statusCode))
    return unreachable(to, new Error(`a proxy or server in front of it returned status ${statusCode}`));
  const blocked = describeBlocked(statusCode);
  if (blocked !== null) return new RaftError('BAD_REPLY', `the server at ${to} ${blocked}`, { ip: to });
  const details = `status ${statusCode}, content-type '${mediaType(response)}'`;
  return new RaftError('BAD_REPLY', `the server at ${to} is not a raftbeat node: ${details}`, { ip: to });
}

/** Explains a status that is typical of middleware in front of a node, or returns null. */
export function describeBlocked(status: number | undefined): string | null {
  if (status !== 429 && !SIGN_IN_STATUSES.has(status)) return null;
  const cause = status === 429 ? 'a rate limiter' : 'a sign-in check, CSRF check or redirect';
  return `answered with status ${status}, probably from ${cause} in front of raftbeat. Mount transport.handler before it, or exempt the transport's path`;
}

/** Creates the error for a request that reached the node `other`, whose id may be unknown. */
export function differentNode(to: string, other: string | undefined): RaftError {
  const remedy =
    'Each node must have the id under which the others list it, so correct that id or the address';
  const message = `a different node is listening at the address of ${to}${other ? `: its id is ${other}` : ''}. ${remedy}`;
  return new RaftError('BAD_REPLY', message, { ip: to });
}

/** Returns the id of the node that rejected a request for another node with `body`. */
export function rejectingNode(body: Buffer): string | undefined {
  return answeringId(Object(tryParseJson(body.toString())).message);
}

/**
 * Creates the error for a raftbeat reply without a valid signature. Even a peer with the right secret sends
 * an unsigned reply if it rejects a request before verifying it. The body is unauthenticated, so it is used
 * only to choose the error, and is never passed on as a reply.
 */
export function unsignedReply(to: string, status: number, body: Buffer): RaftError {
  const { code, message } = Object(tryParseJson(body.toString()));
  const detail = typeof message === 'string' ? JSON.stringify(message.slice(0, 200)) : 'no message';
  const rejected = `${to} rejected the request with status ${status}: ${detail}`;
  if (code === 'NOT_RUNNING' || code === 'BUSY') return new RaftError('UNREACHABLE', rejected, { ip: to });
  const isWrongPath = code === 'BAD_REQUEST' && status === 404;
  if (isWrongPath || code === 'TOO_LARGE' || code === 'INTERNAL')
    return new RaftError('BAD_REPLY', rejected, { ip: to });
  const unsigned = `the reply from ${to} (status ${status}) is not signed with the secret`;
  return new RaftError('UNAUTHORIZED', unsigned, { ip: to });
}
