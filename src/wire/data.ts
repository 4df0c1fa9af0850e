import type { RaftError } from '../core/errors.ts';
import { MAX_PRIORITY } from '../core/membership.ts';
import type { Batch, Op, StoredDatum } from '../core/registry/datum.ts';
import { type MemberChange, RESERVED_PREFIX } from '../core/registry/members.ts';
import type {
  BeatData,
  BeatDataReply,
  DatumsReply,
  ForwardedWrite,
  Founder,
  KeysReply,
  ListedKey,
  MemberRequest,
  ReadReply,
  WriteReply,
  WritesRequest,
} from '../core/registry/messages.ts';
import type { Revision } from '../core/revision.ts';
import { readErrorReply, replyFields } from './error-reply.ts';
import type { Fields } from './fields.ts';
import { parseJson } from './parse-json.ts';

export const MAX_KEY_LENGTH = 1_024;
/** The maximum length of a serialized value, in characters. */
export const MAX_VALUE_LENGTH = 1_048_576;
/**
 * The maximum length of a list in a message. It applies to batches per message, operations per batch, keys
 * per page and datums per reply.
 */
export const MAX_ITEMS = 100_000;
/** The limit on writes in a forwarded request, equal to the capacity of the sender's queue. */
const MAX_WRITES = 10_000;

export function decodeWriteReply(raw: unknown): WriteReply {
  return readWriteReply(replyFields(raw));
}

/** Decodes the outcome of each of `count` forwarded writes. */
export function decodeWritesReply(raw: unknown, count: number): readonly (WriteReply | RaftError)[] {
  const fields = replyFields(raw);
  const outcomes = fields.list('outcomes', count, (each) => readErrorReply(each) ?? readWriteReply(each));
  if (outcomes.length === count) return outcomes;
  throw fields.invalid('outcomes', `an array of ${count} items`, outcomes);
}

function readWriteReply(fields: Fields): WriteReply {
  return {
    timestamp: fields.has('timestamp') ? fields.integer('timestamp') : null,
    revision: readRevision(fields.object('revision')),
  };
}

export function decodeReadReply(raw: unknown): ReadReply {
  const fields = replyFields(raw);
  return { datum: fields.has('datum') ? readDatum(fields.object('datum')) : null };
}

export function decodeKeysReply(raw: unknown): KeysReply {
  const fields = replyFields(raw);
  return {
    at: readRevision(fields.object('at')),
    stampFloor: fields.integer('stampFloor'),
    keys: fields.list('keys', MAX_ITEMS, readListedKey),
    total: fields.integer('total'),
  };
}

export function decodeDatumsReply(raw: unknown): DatumsReply {
  const fields = replyFields(raw);
  return { at: readRevision(fields.object('at')), datums: fields.list('datums', MAX_ITEMS, readDatum) };
}

/**
 * Decodes a heartbeat's registry data. Batches must be consecutive from `prev`, with non-decreasing terms.
 */
export function readBeatData(fields: Fields): BeatData {
  const prev = readRevision(fields.object('prev'));
  const batches = fields.list('batches', MAX_ITEMS, readBatch);
  let last = prev;
  for (const { revision } of batches) {
    if (revision.seq !== last.seq + 1 || revision.term < last.term)
      throw fields.invalid('batches', 'consecutive revisions', revision);
    last = revision;
  }
  return {
    prev,
    batches,
    committed: readRevision(fields.object('committed')),
    membersRevision: readRevision(fields.object('membersRevision')),
    ...(fields.has('catchUp') ? { catchUp: readRevision(fields.object('catchUp')) } : {}),
  };
}

/** Reads the optional `founder` field of a request. */
export function readFounder(request: Fields): { readonly founder?: Founder } {
  if (!request.has('founder')) return {};
  const fields = request.object('founder');
  return { founder: { ip: fields.ip('ip'), id: fields.integer('id') } };
}

function readBatch(fields: Fields): Batch {
  return { revision: readRevision(fields.object('revision')), ops: fields.list('ops', MAX_ITEMS, readOp) };
}

function readOp(fields: Fields): Op {
  return {
    key: fields.text('key', MAX_KEY_LENGTH),
    value: fields.has('value') ? fields.text('value', MAX_VALUE_LENGTH) : null,
    timestamp: fields.integer('timestamp'),
  };
}

export function readDataReply(fields: Fields): BeatDataReply {
  return {
    ok: fields.boolean('ok'),
    match: readRevision(fields.object('match')),
    base: readRevision(fields.object('base')),
    last: readRevision(fields.object('last')),
  };
}

function readDatum(fields: Fields): StoredDatum {
  return {
    key: fields.text('key', MAX_KEY_LENGTH),
    value: fields.text('value', MAX_VALUE_LENGTH),
    timestamp: fields.integer('timestamp'),
    revision: readRevision(fields.object('revision')),
  };
}

export function readListedKey(fields: Fields): ListedKey {
  return { key: fields.text('key', MAX_KEY_LENGTH), revision: readRevision(fields.object('revision')) };
}

export function readWrites(fields: Fields): WritesRequest {
  return {
    process: fields.integer('process'),
    term: fields.integer('term'),
    writes: fields.list('writes', MAX_WRITES, readWrite),
    ...readFounder(fields),
  };
}

function readWrite(fields: Fields): ForwardedWrite {
  return {
    number: fields.integer('number'),
    key: readUserKey(fields),
    value: fields.has('value') ? readJson(fields) : null,
    ...(fields.has('ifTimestamp') ? { ifTimestamp: fields.integer('ifTimestamp') } : {}),
  };
}

export const USER_KEY: string = `a non-empty string that does not start with ${RESERVED_PREFIX}`;

/** Whether applications may write `key`. */
export function isUserKey(key: unknown): key is string {
  return typeof key === 'string' && key !== '' && !key.startsWith(RESERVED_PREFIX);
}

function readUserKey(fields: Fields): string {
  const key = fields.text('key', MAX_KEY_LENGTH);
  if (isUserKey(key)) return key;
  throw fields.invalid('key', USER_KEY, key);
}

export function readMember(fields: Fields): MemberRequest {
  return {
    process: fields.integer('process'),
    number: fields.integer('number'),
    term: fields.integer('term'),
    change: readChange(fields.object('change')),
    ...readFounder(fields),
  };
}

function readChange(fields: Fields): MemberChange {
  const action = fields.text('action', 20);
  const ip = fields.ip('ip');
  if (action === 'promote' || action === 'remove') return { action, ip };
  if (action !== 'add') throw fields.invalid('action', 'add, promote or remove', action);
  return {
    action,
    ip,
    ...readPriority(fields),
    ...(fields.has('learner') ? { learner: fields.integer('learner') } : {}),
  };
}

/** Validates a serialized value. If invalid JSON were committed, every read of the key would fail. */
function readJson(fields: Fields): string {
  const text = fields.text('value', MAX_VALUE_LENGTH);
  try {
    parseJson(text);
    return text;
  } catch {
    throw fields.invalid('value', 'JSON', text);
  }
}

export function readRevision(fields: Fields): Revision {
  return { term: fields.integer('term'), seq: fields.integer('seq') };
}

export function readPriority(fields: Fields): { readonly priority?: number } {
  return fields.has('priority') ? { priority: fields.integer('priority', MAX_PRIORITY) } : {};
}
