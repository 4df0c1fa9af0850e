import { checkOption, RaftError } from '../../core/errors.ts';
import { hasMethods } from '../../runtime/options/options.ts';
import type { DedicatedRecord, SharedRecord } from '../record.ts';
import { located } from '../record-location.ts';
import { withSchedulesRecord } from '../schedules-record.ts';
import { type Collection, MongoDocument } from './document.ts';

/**
 * A `Collection` from the `mongodb` package. Only its shape is declared, so that raftbeat does not depend on
 * `mongodb`.
 */
export interface MongoCollection {
  findOne(filter: never, options: never): Promise<unknown>;
  insertOne(document: never, options: never): Promise<unknown>;
  updateOne(filter: never, update: never, options: never): Promise<unknown>;
}

const NOT_A_COLLECTION =
  "collection must be a Collection from the mongodb package, such as db.collection('raftbeat'). " +
  "With Mongoose, pass connection.collection('raftbeat')";

/**
 * Returns a `SharedRecord` that stores its value in the document `{ _id: name, value }`, which is created on
 * first use. Writes wait for a majority, or for the journal of a standalone server, and reads go to the
 * primary, whatever the client's settings. Calls use the client's connection pool, so the leader can lose its
 * lease if the pool is exhausted.
 *
 * @param name the document's `_id`. Use a separate name for each election, and for each service's schedules
 * @throws RaftError `BAD_OPTION`
 *
 * @example
 * ```ts
 * import { MongoClient } from 'mongodb';
 * import { inMongo, Replica } from 'raftbeat/replicas';
 *
 * const db = new MongoClient('mongodb://localhost/app').db();
 * const record = inMongo(db.collection('raftbeat'), 'billing');
 * const raft = new Replica({ record, stopOnSignals: true });
 * ```
 */
export function inMongo(collection: MongoCollection, name: string): SharedRecord {
  // The `typeof` check rejects a Mongoose model, which has the same methods but is a function. The error
  // message omits the rejected argument, which may contain the password.
  if (typeof collection !== 'object' || !hasMethods(collection, 'findOne', 'insertOne', 'updateOne'))
    throw new RaftError('BAD_OPTION', NOT_A_COLLECTION);
  checkOption('name', typeof name === 'string' && name !== '', 'a non-empty string', name);
  const document = new MongoDocument(collection as Collection, name);
  const record: SharedRecord = {
    read: (options) => document.read(options),
    swap: (expected, next, options) => document.swap(expected, next, options),
  };
  // Each call of `db.collection()` returns a new object.
  const container = (): unknown => ('namespace' in collection ? collection.namespace : collection);
  const shared = located({ ...record, dedicated: () => checkingAccess(record) }, { name, container });
  return withSchedulesRecord(shared, name, (other) => inMongo(collection, other));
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
