import { type ErrorReply, RaftError, type RaftErrorCode } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import type { NacosDatumsReply } from '../../core/nacos/messages.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import type { PeerSnapshot } from '../../core/peer.ts';
import { parseJson, tryParseJson } from '../../wire/parse-json.ts';
import type { LeaderReply, RaftReply, StateReply } from '../../wire/replies.ts';
import type { HttpReply } from '../http/base-handler.ts';
import type { HttpIncoming } from '../http/client.ts';
import { peerFields, wirePeer } from './json.ts';

const JSON_TYPE = 'application/json;charset=UTF-8';
const TEXT_TYPE = 'text/plain;charset=UTF-8';

export interface NacosResponse {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/** Encodes a reply in the Nacos format. */
export function writeReply(type: RaftRequest['type'], reply: RaftReply): HttpReply {
  if ('code' in reply) return writeRefusal(reply);
  switch (type) {
    case 'leader': {
      const { leader } = reply as LeaderReply;
      return jsonReply({ leader: leader === null ? 'null' : JSON.stringify(wirePeer(leader)) });
    }
    case 'state':
      // `services` is always 0, because raftbeat stores datums but does not run a naming service.
      return jsonReply({ services: 0, peers: (reply as StateReply).peers.map(wirePeer) });
    case 'nacosGet':
      return jsonReply((reply as NacosDatumsReply).datums);
    case 'vote':
    case 'beat':
    case 'peer':
      return jsonReply(wirePeer(reply as PeerSnapshot));
    default:
      return { status: 200, type: JSON_TYPE, body: Buffer.from('ok') };
  }
}

/**
 * Encodes an error as Nacos does. An invalid argument gets status 400 and the plain message. An unparsable
 * request, or an error code that is not in `STATUSES`, gets status 500 and the body `caused: <message>;`.
 */
export function writeRefusal({
  code,
  message,
  cause,
}: Pick<ErrorReply, 'code' | 'message'> & { readonly cause?: unknown }): HttpReply {
  const isUnreadable = code === 'BAD_REQUEST' && cause !== undefined;
  const status = isUnreadable ? 500 : (STATUSES[code] ?? 500);
  const body = Buffer.from(status === 500 ? `caused: ${message};` : message);
  return { status, type: TEXT_TYPE, body };
}

const STATUSES: Readonly<Partial<Record<RaftErrorCode, number>>> = {
  BAD_REQUEST: 400,
  BUSY: 503,
  INVALID_STATE: 400,
  NOT_RUNNING: 503,
  OUT_OF_DATE: 400,
  TOO_LARGE: 413,
  UNAUTHORIZED: 403,
};

/**
 * Decodes the response to `request` without validating its fields. An error status becomes an `ErrorReply`.
 *
 * @throws RaftError `BAD_REPLY`
 */
export function readReply(request: RaftRequest, answer: NacosResponse): unknown {
  const { status, body, type } = answer;
  if (status !== 200) return readError(answer);
  switch (request.type) {
    case 'vote': {
      const peer = peerFields(parse(body));
      // Nacos has no `granted` field. The reply only shows whom the server voted for.
      const granted = peer['voteFor'] === request.peer.ip && peer['term'] === request.peer.term;
      return { ...peer, granted };
    }
    case 'beat':
      return { ...peerFields(parse(body)), requestTerm: request.peer.term };
    case 'peer':
      return peerFields(parse(body));
    case 'nacosGet':
      return { datums: parse(body) };
    case 'nacosPublish':
    case 'nacosRemove':
      // Reject a response without a charset, as Nacos does. A Nacos server always sends one.
      if (!/charset=/i.test(type))
        throw new RaftError('BAD_REPLY', `not a Nacos response: content type '${type}'`);
      return { done: true };
    case 'leader': {
      const { leader } = fields(parse(body));
      if (typeof leader !== 'string') throw new RaftError('BAD_REPLY', 'leader: expected a string');
      const peer = parse(leader);
      return { leader: peer === null ? null : peerFields(peer) };
    }
    case 'state':
      return parse(body);
    default:
      return { done: true };
  }
}

/**
 * Whether a response may come from a server other than the peer `to`. Nacos has no content type of its own,
 * and its requests name no recipient. But it rejects a request with status 400 or 500, and it names itself in
 * its reply to a vote, heartbeat or peer request.
 */
export function mayBeWrongServer(to: string, { type }: RaftRequest, { status, body }: HttpIncoming): boolean {
  if (status !== 200) return status !== 400 && status !== 500;
  if (type !== 'vote' && type !== 'beat' && type !== 'peer') return false;
  const { ip } = peerFields(tryParseJson(body.toString()));
  return typeof ip !== 'string' || !isSameNodeId(ip, to);
}

/** Nacos sends no error codes, so they are derived from the message. */
const CODES_BY_MESSAGE: readonly (readonly [RegExp, RaftErrorCode])[] = [
  [/can not find peer/, 'UNKNOWN_PEER'],
  [/invalid state from master/, 'INVALID_STATE'],
  [/out of date (beat|publish)/, 'OUT_OF_DATE'],
  [/but wasn't leader/, 'NOT_LEADER'],
  [/failed to notify majority/, 'TIMEOUT'],
  [/no leader is known/, 'NO_LEADER'],
];

/** Error messages are truncated to this many characters. */
const MAX_TEXT_LENGTH = 1_000;

/**
 * Converts a failed Nacos response to an error reply. Nacos wraps the error message as `caused: <message>;`
 * or prefixes it with the exception class, so this function strips that extra text.
 */
function readError({ status, body }: NacosResponse): ErrorReply {
  const text = body.slice(0, MAX_TEXT_LENGTH);
  const message =
    /^caused: (.*);$/s.exec(text)?.[1] ?? text.replace(/^[\w.]+\.[A-Z]\w*(Exception|Error): /, '');
  const byText = CODES_BY_MESSAGE.find(([pattern]) => pattern.test(message))?.[1];
  return { code: byText ?? BY_STATUS[status] ?? 'INTERNAL', message: message || `status ${status}` };
}

const BY_STATUS: Readonly<Partial<Record<number, RaftErrorCode>>> = {
  400: 'BAD_REQUEST',
  413: 'TOO_LARGE',
  503: 'NOT_RUNNING',
};

function jsonReply(value: unknown): HttpReply {
  return { status: 200, type: JSON_TYPE, body: Buffer.from(JSON.stringify(value)) };
}

function parse(body: string): unknown {
  try {
    return parseJson(body);
  } catch (cause) {
    throw new RaftError('BAD_REPLY', 'the response is not JSON', { cause });
  }
}

function fields(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  throw new RaftError('BAD_REPLY', 'the response is not an object');
}
