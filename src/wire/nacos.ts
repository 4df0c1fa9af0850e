import { RaftError, type RaftErrorCode } from '../core/errors.ts';
import type { DatumKey } from '../core/messages.ts';
import type {
  NacosDatum,
  NacosDatumsReply,
  NacosDoneReply,
  NacosPublish,
  NacosRequest,
} from '../core/nacos/messages.ts';
import { MAX_KEY_LENGTH } from './data.ts';
import { REMOTE_ERROR_CODES, replyFields } from './error-reply.ts';
import { Fields, readPeer } from './fields.ts';

/**
 * The maximum number of keys in a heartbeat. A Nacos heartbeat lists every key in the registry, and each
 * service has two keys.
 */
export const MAX_DATUMS = 100_000;

/**
 * Validates a publish from a peer or a local caller.
 *
 * @throws RaftError `BAD_REQUEST` naming the field
 */
export function decodePublish(raw: unknown): NacosPublish {
  const fields = new Fields(raw, 'publish', 'BAD_REQUEST');
  return { ...readKey(fields), value: fields.json('value') };
}

/** Decodes a `nacosGet` reply. As in Nacos, a malformed datum is skipped and fetched again later. */
export function decodeNacosDatumsReply(raw: unknown): NacosDatumsReply {
  return { datums: replyFields(raw).lenientList('datums', MAX_DATUMS, readDatum) };
}

/** Decodes a plain acknowledgement. */
export function decodeDoneReply(raw: unknown): NacosDoneReply {
  const fields = replyFields(raw, FORWARD_ERROR_CODES);
  if (!fields.boolean('done')) throw new RaftError('BAD_REPLY', 'reply.done: expected true');
  return { done: true };
}

/** The errors that the leader may return for a forwarded request. */
const FORWARD_ERROR_CODES: ReadonlySet<string> = new Set<RaftErrorCode>([
  ...REMOTE_ERROR_CODES,
  'TIMEOUT',
  'UNREACHABLE',
]);

/** Decodes a request type that exists only with `rules: 'nacos'`. */
export function readNacosRequest(type: NacosRequest['type'], fields: Fields): NacosRequest {
  switch (type) {
    case 'nacosGet':
      return { type, keys: fields.texts('keys', MAX_DATUMS, MAX_KEY_LENGTH) };
    case 'nacosCommit':
      return { type, datum: readDatum(fields.object('datum')), source: readPeer(fields.object('source')) };
    case 'nacosDelete':
      return { type, key: fields.text('key', MAX_KEY_LENGTH), source: readPeer(fields.object('source')) };
    case 'nacosPublish':
      return { type, ...readKey(fields), value: fields.json('value') };
    case 'nacosRemove':
      return { type, ...readKey(fields) };
  }
}

function readKey(fields: Fields): { readonly key: string; readonly forwarded?: boolean } {
  const key = fields.text('key', MAX_KEY_LENGTH);
  return fields.has('forwarded') ? { key, forwarded: fields.boolean('forwarded') } : { key };
}

export function readDatumKey(fields: Fields): DatumKey {
  return { key: fields.text('key', MAX_KEY_LENGTH), timestamp: fields.integer('timestamp') };
}

function readDatum(fields: Fields): NacosDatum {
  return { ...readDatumKey(fields), value: fields.json('value') };
}
