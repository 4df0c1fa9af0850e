/** @module raftbeat/lmdb */

import { createHash } from 'node:crypto';
import { access, chmod, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as delay, setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Database, open as openDatabase, type RootDatabase } from 'lmdb';
import type { RaftError } from '../core/errors.ts';
import type { StoredState } from '../core/outputs.ts';
import {
  type Base,
  type Batch,
  type DataChanges,
  datumAfter,
  floorAfter,
  NO_DATA,
  type StoredData,
  type StoredDatum,
} from '../core/registry/datum.ts';
import type { StoredResults } from '../runtime/store/kept-results.ts';
import { checkChanges, type OwnChanges } from '../runtime/store/registry-state.ts';
import type { RaftStore, Stored } from '../runtime/store/store.ts';
import { isVoters, type StoredVoters, type Voters } from '../runtime/store/stored-voters.ts';
import { checkFormat, corrupt, earlierWriteFailed, readFileOrNull, rm, syncDirectory } from './file/files.ts';
import { LockedPath } from './locked-path.ts';
import { checkStorePath } from './paths.ts';
import { FILE_MODE } from './permissions.ts';
import { resultsFileOf } from './results-file.ts';
import { checkOwner, isStoredState, stateOf } from './stored-state.ts';

const FORMAT = 1;
const HEAD = 'store';
/** Loading yields to the event loop after this many datums. */
const YIELD_EVERY_DATUMS = 1_000;
/**
 * How long to wait for the reason of a failed commit. For some error numbers, lmdb never reports a reason.
 */
const COMMIT_ERROR_WAIT_MS = 1_000;
/** The disk space that is enough for an empty database and LMDB's own lock file. */
const INITIAL_BYTES = 256 * 1024;
const MAGIC = { at: 24, bytes: Buffer.from([0xde, 0xc0, 0xef, 0xbe]) };

const DATABASE_OPTIONS = {
  noSubdir: true,
  encoding: 'string',
  permissionsMode: FILE_MODE,
  // With `overlappingSync`, a commit would resolve before it is durable.
  overlappingSync: false,
  // With `eventTurnBatching`, lmdb creates an internal promise, and a failed commit would become an unhandled
  // rejection.
  eventTurnBatching: false,
} as const;

/** The store's metadata record. */
interface Head extends StoredState {
  readonly format: number;
  readonly ip: string;
  /** The snapshot's metadata; null until data is first saved. */
  readonly base: Omit<Base, 'datums'> | null;
  /** Earlier releases ignore this field, and drop it when they save. */
  readonly voters?: Voters;
}

/**
 * An open database. `datums` is the snapshot, indexed by key hash; `tail` is the log, indexed by sequence
 * number.
 */
interface Opened {
  readonly ip: string;
  readonly root: RootDatabase<string, string>;
  readonly datums: Database<string, string>;
  readonly tail: Database<string, number>;
  base: Head['base'];
  lastSeq: number;
  committedSeq: number;
  failure: unknown;
  voters: Voters;
}

/**
 * Stores a node's term, vote and registry data in a dedicated LMDB file. Requires the `lmdb` package. Each
 * save is one durable transaction. Locking and file modes work as in `FileStore`.
 *
 * LMDB survives crashes but has no checksums, and a corrupt file can crash the process. It also reads through
 * a memory map, so a stalled volume can block the event loop. Use it on local disks only, or use `FileStore`.
 */
export class LmdbStore implements RaftStore {
  readonly durable = true;
  readonly #locked: LockedPath<Opened>;

  /**
   * @param path the database file. `open` creates missing parent directories. The store also uses
   *   `<path>-lock` and names starting with `<path>.lock` or `<path>.results`.
   * @throws RaftError `BAD_OPTION` for an empty path, or outside development for a relative one
   */
  constructor(path: string) {
    checkStorePath('LmdbStore', 'file', path);
    this.#locked = new LockedPath(path);
  }

  /** The absolute path of the database file. */
  get path(): string {
    return this.#locked.path;
  }

  /** @internal */
  get internalResults(): StoredResults {
    return resultsFileOf(this.#locked);
  }

  /** @internal */
  get internalVoters(): StoredVoters {
    const replace = (voters: Voters): Promise<void> =>
      this.#locked.write(async (opened) => {
        opened.voters = voters;
        const head = readHead(opened.root, this.path, opened.ip);
        if (head !== null) await committed(opened.root.put(HEAD, JSON.stringify({ ...head, voters })));
      });
    return { ids: this.#locked.opened?.voters, replace };
  }

  /**
   * Locks and loads the database. The result is durable.
   *
   * @returns the last saved state, or null for a new store
   * @throws RaftError `STORE_IN_USE` with the owner's pid (even if this instance is the owner),
   *   `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<Stored | null> {
    return this.#locked.open(() => this.#load(ip), lost);
  }

  /**
   * Writes the state and data in one transaction, and resolves once it is durable.
   *
   * @throws RaftError `STORE_FAILED` on an I/O error, if the store is closed or has lost its lock, or after a
   *   failed save; `INTERNAL` if saves overlap, `state` is invalid, or `data` would drop committed batches or
   *   leave a gap
   */
  save(state: StoredState, data?: DataChanges): Promise<void> {
    return this.#locked.save(state, data, async (opened, kept, changes) => {
      if (opened.failure !== null) throw earlierWriteFailed(this.path, opened.failure);
      if (changes !== null) checkChanges(changes, opened.committedSeq, opened.lastSeq);
      try {
        // Use a child transaction, the only kind of transaction that lmdb rolls back when the callback
        // throws.
        await committed(opened.root.childTransaction(() => write(opened, kept, changes)));
      } catch (cause) {
        opened.failure = cause;
        throw cause;
      }
    });
  }

  /** Marks batches up to `seq` as committed. The next save applies them to the snapshot. */
  fold(seq: number): void {
    const { opened } = this.#locked;
    if (opened !== null) opened.committedSeq = Math.max(opened.committedSeq, Math.min(seq, opened.lastSeq));
  }

  /**
   * Waits for pending calls, closes the database and releases the lock.
   *
   * @throws RaftError `STORE_FAILED`; the store is still closed
   */
  close(): Promise<void> {
    return this.#locked.close(({ root }) => root.close());
  }

  async #load(ip: string): Promise<readonly [Opened, Stored | null]> {
    await checkMagicNumber(this.path);
    const newFiles = await missingFiles([this.path, `${this.path}-lock`]);
    if (newFiles.length > 0) await checkSpaceToCreate(this.path);
    const root = openDatabase<string, string>(this.path, DATABASE_OPTIONS);
    try {
      // Some supported versions of lmdb ignore `permissionsMode`, and some file systems have no modes.
      await Promise.allSettled(newFiles.map((file) => chmod(file, FILE_MODE)));
      // Check the format and owner before modifying the database.
      const head = readHead(root, this.path, ip);
      const datums = root.openDB<string, string>('datums', { encoding: 'string' });
      const tail = root.openDB<string, number>('tail', { encoding: 'string' });
      await syncDirectory(dirname(this.path));
      const opened = {
        ip,
        root,
        datums,
        tail,
        base: null,
        lastSeq: 0,
        committedSeq: 0,
        failure: null,
        voters: head?.voters,
      };
      return [opened, head === null ? null : await this.#read(opened, head)];
    } catch (error) {
      await root.close();
      throw error;
    }
  }

  async #read(opened: Opened, head: Head): Promise<Stored> {
    // A killed process's last commit may be readable but not durable. Commit again to sync it.
    await committed(opened.root.put(HEAD, JSON.stringify(head)));
    if (head.base === null) return stateOf(head);
    const data = await readData(opened, head.base, this.path);
    opened.base = head.base;
    opened.committedSeq = head.base.revision.seq;
    opened.lastSeq = opened.committedSeq + data.tail.length;
    return { ...stateOf(head), data };
  }
}

/**
 * Waits for a commit. If the commit fails, lmdb also rejects a second promise, `commitError`, with the real
 * reason. That rejection would terminate the process if it were left unhandled.
 */
async function committed(commit: Promise<unknown>): Promise<void> {
  try {
    await commit;
  } catch (error) {
    const { commitError } = error as { readonly commitError?: Promise<never> };
    if (commitError === undefined) throw error;
    const cause = await Promise.race([
      commitError.catch((reason) => reason),
      delay(COMMIT_ERROR_WAIT_MS, error),
    ]);
    // LMDB reports a partial write as EIO.
    if (cause.code !== constants.errno.EIO) throw cause;
    throw new Error(`${cause.message} (the disk may be full)`, { cause });
  }
}

/** Rejects an unrelated or truncated file, because LMDB would crash the process when it opened the file. */
async function checkMagicNumber(path: string): Promise<void> {
  const beginning = await readFileOrNull(path, MAGIC.at + MAGIC.bytes.length);
  if (beginning === null || beginning.subarray(MAGIC.at).equals(MAGIC.bytes)) return;
  throw corrupt(path, 'it is truncated or not an LMDB database');
}

async function missingFiles(paths: readonly string[]): Promise<readonly string[]> {
  const results = await Promise.allSettled(paths.map((path) => access(path)));
  return paths.filter((_, at) => results[at]?.status === 'rejected');
}

/**
 * Checks for free disk space with an ordinary write. LMDB crashes the process if the disk fills up while LMDB
 * is creating its files.
 */
async function checkSpaceToCreate(path: string): Promise<void> {
  const probe = `${path}.lock.probe`;
  try {
    await writeFile(probe, Buffer.alloc(INITIAL_BYTES), { mode: FILE_MODE });
  } finally {
    await rm(probe, { force: true });
  }
}

function readHead(root: RootDatabase<string, string>, path: string, ip: string): Head | null {
  const text = root.get(HEAD);
  if (text === undefined) return null;
  const head = JSON.parse(text) as Head;
  checkFormat(path, head.format, FORMAT);
  if (typeof head.ip !== 'string' || !isVoters(head.voters) || !isStoredState(head))
    throw corrupt(path, 'a field has an invalid value');
  checkOwner(path, head.ip, ip);
  return head;
}

/** Loads the data, yielding to the event loop regularly. */
async function readData(
  { datums, tail }: Opened,
  base: NonNullable<Head['base']>,
  path: string,
): Promise<StoredData> {
  const map = new Map<string, StoredDatum>();
  let count = 0;
  for (const { value } of datums.getRange()) {
    const datum = JSON.parse(value) as StoredDatum;
    map.set(datum.key, datum);
    if (++count % YIELD_EVERY_DATUMS === 0) await yieldToEventLoop();
  }
  const batches = [...tail.getRange()].map(({ value }) => JSON.parse(value) as Batch);
  const { seq } = base.revision;
  const isGapless = batches.every(({ revision }, at) => revision.seq === seq + 1 + at);
  if (!isGapless) throw corrupt(path, 'its log has a gap');
  return { base: { ...base, datums: map }, tail: batches };
}

/**
 * Writes the state and the changes. Must run inside a transaction. If the transaction fails, `opened` is no
 * longer valid.
 */
function write(opened: Opened, state: StoredState, changes: OwnChanges | null): void {
  const { ip, root, tail } = opened;
  const { base, cutFrom = Infinity, append = [] } = changes ?? {};
  if (base === undefined) applyCommitted(opened);
  else replace(opened, base);
  const end = Math.min(opened.lastSeq, cutFrom - 1);
  for (let seq = end + 1; seq <= opened.lastSeq; seq += 1) tail.removeSync(seq);
  for (const batch of append) tail.putSync(batch.revision.seq, JSON.stringify(batch));
  opened.lastSeq = end + append.length;
  if (changes !== null) opened.base ??= { revision: NO_DATA.base.revision, stampFloor: 0 };
  root.putSync(
    HEAD,
    JSON.stringify({ format: FORMAT, ip, ...state, base: opened.base, voters: opened.voters } satisfies Head),
  );
}

/** Applies the log's committed batches to the snapshot. */
function applyCommitted(opened: Opened): void {
  const { tail, datums, committedSeq } = opened;
  for (let seq = (opened.base?.revision.seq ?? 0) + 1; seq <= committedSeq; seq += 1) {
    const { revision, ops } = JSON.parse(tail.get(seq) ?? 'null') as Batch;
    let stampFloor = opened.base?.stampFloor ?? 0;
    for (const op of ops) {
      const datum = datumAfter(op, revision);
      if (datum === null) datums.removeSync(hashOf(op.key));
      else datums.putSync(hashOf(op.key), JSON.stringify(datum));
      stampFloor = floorAfter(stampFloor, op);
    }
    tail.removeSync(seq);
    opened.base = { revision, stampFloor };
  }
}

function replace(opened: Opened, { revision, stampFloor, datums }: Base): void {
  opened.datums.clearSync();
  opened.tail.clearSync();
  for (const datum of datums.values()) opened.datums.putSync(hashOf(datum.key), JSON.stringify(datum));
  opened.base = { revision, stampFloor };
  opened.committedSeq = revision.seq;
  opened.lastSeq = revision.seq;
}

/** Hashes a registry key for use as an LMDB key, which must be short and valid UTF-8. */
function hashOf(key: string): string {
  return createHash('sha256').update(JSON.stringify(key)).digest('base64url');
}
