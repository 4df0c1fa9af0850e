import { checkOption, RaftError } from '../core/errors.js';
import { hasMethods } from '../runtime/options.js';
import { reasonOf } from '../runtime/reason.js';
import { abortable } from './abortable.js';
import type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.js';

/**
 * A `Collection` from the `mongodb` package. Only its shape is declared, so that raftbeat does not depend on
 * `mongodb`.
 */
export interface MongoCollection {
  findOne(filter: never, options: never): Promise<unknown>;
  insertOne(document: never, options: never): Promise<unknown>;
  updateOne(filter: never, update: never, options: never): Promise<unknown>;
}

interface Collection {
  findOne(
    filter: object,
    options: object,
  ): Promise<{ readonly _id: unknown; readonly value?: unknown } | null>;
  insertOne(document: object, options: object): Promise<unknown>;
  updateOne(filter: object, update: object, options: object): Promise<{ readonly matchedCount: number }>;
}

interface ServerError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly keyPattern?: object;
}

// The following options override the settings of the client and the collection.
/** Makes writes wait for a majority of the replica set, because a failover can undo any other write. */
const MAJORITY_WRITE = { writeConcern: { w: 'majority' } };
const PRIMARY_READ = { readPreference: 'primary', readConcern: { level: 'majority' } };
/** Compares values byte by byte. A collection's own collation may treat different values as equal. */
const EXACT_MATCH = { collation: { locale: 'simple' } };
const PLAIN_REPLY = { raw: false, promoteValues: true };

const DUPLICATE_KEY = 11_000;
/**
 * The error codes that retrying cannot fix: Unauthorized, AuthenticationFailed, DocumentValidationFailure,
 * and a duplicate key in an index other than `_id`.
 */
const MISCONFIGURED: readonly unknown[] = [13, 18, 121, DUPLICATE_KEY];

const CLIENT_CLOSED =
  'the MongoClient is closed. If its first connection failed, it does not try again: call `await client.connect()` before start(), ' +
  'and exit or repeat that call if it rejects';

const NOT_A_COLLECTION =
  "collection must be a Collection from the mongodb package, such as db.collection('raftbeat'). " +
  "With Mongoose, pass connection.db.collection('raftbeat') once it has connected";

/**
 * Returns a `SharedRecord` that stores its value in the document `{ _id: name, value }`, which is created on
 * first use. Writes wait for a majority, and reads go to the primary, whatever the client's settings. Calls
 * use the client's connection pool, so the leader can lose its lease if the pool is exhausted.
 *
 * @param name the document's `_id`. Use a separate name for each election, and for each service's schedules
 * @throws RaftError `BAD_OPTION`
 */
export function inMongo(collection: MongoCollection, name: string): SharedRecord {
  // The `typeof` check rejects a Mongoose model, which has the same methods but is a function. The error
  // message omits the rejected argument, which may contain the password.
  if (typeof collection !== 'object' || !hasMethods(collection, 'findOne', 'insertOne', 'updateOne'))
    throw new RaftError('BAD_OPTION', NOT_A_COLLECTION);
  checkOption('name', typeof name === 'string' && name !== '', 'a non-empty string', name);
  const documents = collection as Collection;
  const record: SharedRecord = {
    read: (options) => call(options, (common) => read(documents, name, common)),
    swap: (expected, next, options) =>
      call(options, (common) =>
        expected === null
          ? insert(documents, name, next, common)
          : update(documents, name, expected, next, common),
      ),
  };
  return { ...record, dedicated: () => checkingAccess(record) };
}

/**
 * Wraps a `SharedRecord` so that its first read also checks the privilege to update. Otherwise a replica
 * would notice a missing privilege only when it tries to become the leader.
 *
 * A `DedicatedRecord` normally has its own connection. This wrapper uses the client's pool instead, because
 * the MongoDB driver cannot reserve a connection.
 */
function checkingAccess(record: SharedRecord): DedicatedRecord {
  let isChecked = false;
  return {
    async read(options) {
      // Check the privilege to update by running a swap that never changes the document.
      if (!isChecked) await record.swap('', '', options);
      isChecked = true;
      return record.read(options);
    },
    swap: record.swap,
    close() {},
  };
}

/**
 * Reads the document with the collection's own collation, which the `_id` index also uses. That collation may
 * treat two different spellings of an `_id` as equal. A document with the other spelling would make `insert`
 * fail with a duplicate key, so the read must find that document and report the conflict.
 */
async function read(documents: Collection, _id: string, common: object): Promise<string | null> {
  const document = await documents.findOne({ _id }, { ...common, ...PRIMARY_READ });
  if (document === null) return null;
  if (document._id === _id && typeof document.value === 'string') return document.value;
  const problem =
    document._id === _id
      ? 'holds other data'
      : `has the same _id as ${JSON.stringify(document._id)} under the collection's collation`;
  throw new RaftError(
    'STORE_MISMATCH',
    `the document ${JSON.stringify(_id)} ${problem}; use another name, or give raftbeat its own collection`,
  );
}

async function insert(documents: Collection, _id: string, value: string, common: object): Promise<boolean> {
  try {
    await documents.insertOne({ _id, value }, { ...common, ...MAJORITY_WRITE });
    return true;
  } catch (error) {
    const { code, keyPattern = { _id: 1 } }: ServerError = Object(error);
    if (code === DUPLICATE_KEY && '_id' in keyPattern) return false;
    throw error;
  }
}

async function update(
  documents: Collection,
  _id: string,
  expected: string,
  value: string,
  common: object,
): Promise<boolean> {
  const options = { ...common, ...MAJORITY_WRITE, ...EXACT_MATCH };
  const { matchedCount } = await documents.updateOne({ _id, value: expected }, { $set: { value } }, options);
  return matchedCount === 1;
}

/**
 * Runs one driver call with time limits, because the driver cannot abort a write. `maxTimeMS` makes the
 * server give up, and `socketTimeoutMS` makes the driver close an unresponsive connection. `timeoutMS` would
 * do both, but can crash the process in drivers 6.11 to 6.14.
 */
async function call<T>(
  { signal, timeoutMs }: RecordCallOptions,
  run: (common: object) => Promise<T>,
): Promise<T> {
  const limits = timeoutMs && { maxTimeMS: Math.ceil(timeoutMs), socketTimeoutMS: Math.ceil(timeoutMs) };
  try {
    return await abortable(signal, () => run({ ...PLAIN_REPLY, ...limits }));
  } catch (cause) {
    const { name, code }: ServerError = Object(cause);
    if (name === 'MongoTopologyClosedError') throw new RaftError('STORE_FAILED', CLIENT_CLOSED, { cause });
    if (!MISCONFIGURED.includes(code)) throw cause;
    throw new RaftError('STORE_FAILED', `MongoDB rejected the call: ${reasonOf(cause)}`, { cause });
  }
}
