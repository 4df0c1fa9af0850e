import { RaftError } from '../../core/errors.ts';
import { deploymentOf } from '../../workarounds/mongo-topology.ts';
import { abortable } from '../abortable.ts';
import type { RecordCallOptions } from '../record.ts';
import { type Fetched, ValueCache } from '../value-cache.ts';
import { errorOf, isCollationRejected, isDuplicateId, isJournalRejected, mayLackOperator } from './errors.ts';
import { UNKNOWN_DIGEST, unlessDigestIs } from './projection.ts';

export interface Collection {
  findOne(
    filter: object,
    options: object,
  ): Promise<{ readonly _id: unknown; readonly value?: unknown; readonly digest?: unknown } | null>;
  insertOne(document: object, options: object): Promise<unknown>;
  updateOne(filter: object, update: object, options: object): Promise<{ readonly matchedCount: number }>;
}

// The following options override the settings of the client and the collection.
/** Makes writes wait for a majority of the replica set, because a failover can undo any other write. */
const MAJORITY_WRITE = { writeConcern: { w: 'majority' } };
/**
 * A standalone server acknowledges `w: 'majority'` before it has flushed its journal, even with `j: true`, so
 * a crash can undo such a write.
 */
const JOURNALED_WRITE = { writeConcern: { w: 1, j: true } };
const PRIMARY_READ = { readPreference: 'primary', readConcern: { level: 'majority' } };
/** Compares values byte by byte. A collection's own collation may treat different values as equal. */
const EXACT_MATCH = { collation: { locale: 'simple' } };
const PLAIN_REPLY = { raw: false, promoteValues: true };

/** Reads and swaps the value of the document `{ _id, value }`. */
export class MongoDocument {
  readonly #collection: Collection;
  readonly #id: string;
  /** A brief outage looks like a missing operator, so the first pauses of the cache are short. */
  readonly #cache = new ValueCache(mayLackOperator, { digestOf: () => UNKNOWN_DIGEST, minPlainReads: 1 });
  #acceptsCollation = true;

  constructor(collection: Collection, id: string) {
    this.#collection = collection;
    this.#id = id;
  }

  read(options: RecordCallOptions): Promise<string | null> {
    return this.#cache.read((known) => this.#fetch(known, options));
  }

  /**
   * Reads the document with the collection's own collation, which the `_id` index also uses. That collation
   * may treat two different spellings of an `_id` as equal. A document with the other spelling would make an
   * insert fail with a duplicate key, so the read must find that document and report the conflict.
   */
  async #fetch(known: string | undefined, options: RecordCallOptions): Promise<Fetched> {
    const fields = known === undefined ? {} : { projection: unlessDigestIs(known) };
    const document = await call(options, (common) => this.#find({ ...common, ...fields }));
    // A wrapper may need a field that the projection omits. The error makes the cache ask again with a plain read.
    if (document === null && known !== undefined) throw new Error('the projection returned no document');
    if (document === null) return undefined;
    if (document._id === this.#id) {
      const digest = typeof document.digest === 'string' ? document.digest : undefined;
      if (known !== undefined && digest === known) return { value: null, digest };
      if (typeof document.value === 'string') return { value: document.value, digest };
    }
    const problem =
      document._id === this.#id
        ? 'holds other data'
        : `has the same _id as ${JSON.stringify(document._id)} under the collection's collation`;
    throw new RaftError(
      'STORE_MISMATCH',
      `the document ${JSON.stringify(this.#id)} ${problem}; use another name, or give raftbeat its own collection`,
    );
  }

  async swap(expected: string | null, next: string, options: RecordCallOptions): Promise<boolean> {
    // The write concern depends on the kind of server, so make the driver connect first.
    if (deploymentOf(this.#collection) === 'undiscovered')
      await call(options, (common) => this.#find(common));
    const write = (concern: object): Promise<boolean> =>
      call(options, (common) =>
        expected === null
          ? this.#insert(next, { ...common, ...concern })
          : this.#update(expected, next, { ...common, ...concern }),
      );
    if (deploymentOf(this.#collection) !== 'standalone') return write(MAJORITY_WRITE);
    try {
      return await write(JOURNALED_WRITE);
    } catch (error) {
      if (!isJournalRejected(error)) throw error;
      return write(MAJORITY_WRITE);
    }
  }

  #find(options: object): ReturnType<Collection['findOne']> {
    return this.#collection.findOne({ _id: this.#id }, { ...options, ...PRIMARY_READ });
  }

  async #insert(value: string, options: object): Promise<boolean> {
    try {
      await this.#collection.insertOne({ _id: this.#id, value }, options);
      return true;
    } catch (error) {
      if (isDuplicateId(error)) return false;
      throw error;
    }
  }

  async #update(expected: string, value: string, options: object): Promise<boolean> {
    const update = async (collation: object): Promise<boolean> => {
      const filter = { _id: this.#id, value: expected };
      const reply = await this.#collection.updateOne(
        filter,
        { $set: { value } },
        { ...options, ...collation },
      );
      // The hash has only 64 bits. After a collision, reads would otherwise keep returning the rejected value.
      if (reply.matchedCount !== 1) this.#cache.forget();
      return reply.matchedCount === 1;
    };
    if (!this.#acceptsCollation) return update({});
    try {
      return await update(EXACT_MATCH);
    } catch (error) {
      if (!isCollationRejected(error)) throw error;
      // A server without collations always compares byte by byte.
      this.#acceptsCollation = false;
      return update({});
    }
  }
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
    throw errorOf(cause);
  }
}
