import { join } from 'node:path';
import { assert, type RaftError } from '../../core/errors.ts';
import type { StoredState } from '../../core/outputs.ts';
import type { GroupStore } from '../../host/group-store.ts';
import { isVoters, type StoredVoters, type Voters } from '../../runtime/store/stored-voters.ts';
import { isGroupName } from '../../wire/limits.ts';
import { LockedPath } from '../locked-path.ts';
import { checkStorePath } from '../paths.ts';
import type { FileUser } from '../permissions.ts';
import { isStoredState } from '../stored-state.ts';
import { AppendOnlyFile } from './append-only-file.ts';
import { compactionThreshold, earlierWriteFailed, type FileStoreOptions, readFileOrNull } from './files.ts';
import { encodeHeader, encodeLine, encodeList, type LineId, LineReader } from './lines.ts';

/** Options for `FileGroupStore`. */
export type FileGroupStoreOptions = FileStoreOptions;

/**
 * Stores the terms and votes of many groups in one log, `<directory>/groups`. Each save appends one line,
 * atomically and durably. A damaged log is reported, and never mistaken for an empty store. After a failed
 * write, saves are rejected until the store is reopened.
 *
 * Locking and permissions work as in `FileStore`. The store also uses `groups.tmp` and names starting with `groups.lock`.
 */
export class FileGroupStore implements GroupStore {
  readonly durable = true;
  readonly #compactAfterBytes: number;
  readonly #locked: LockedPath<GroupLog>;

  /**
   * @param directory created by `open` if necessary; it may contain other files
   * @throws RaftError `BAD_OPTION` for an empty path or an invalid option, or outside development for a relative path
   */
  constructor(directory: string, options: FileGroupStoreOptions = {}) {
    checkStorePath('FileGroupStore', 'directory', directory, 'directory');
    this.#compactAfterBytes = compactionThreshold('FileGroupStore', options);
    this.#locked = new LockedPath(join(directory, 'groups'));
  }

  /** The absolute path of the log. */
  get path(): string {
    return this.#locked.path;
  }

  /** @internal */
  get internalVoters(): StoredVoters {
    const replace = (ids: Voters): Promise<void> => this.#locked.write((log) => log.replaceVoters(ids));
    return { ids: this.#locked.opened?.voters, replace };
  }

  /**
   * Locks, loads and compacts the log, and records `ip` as its owner. The result is durable, even if the
   * previous process was killed during a save.
   *
   * @throws RaftError `STORE_IN_USE` with the owner's pid (even if this instance is the owner),
   *   `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<ReadonlyMap<string, StoredState>> {
    return this.#locked.open(async (checkLock, user) => {
      const log = new GroupLog({
        path: this.path,
        ip,
        user,
        compactAfterBytes: this.#compactAfterBytes,
        checkLock,
      });
      return [log, await log.load()];
    }, lost);
  }

  /**
   * Saves all of `states` atomically.
   *
   * @throws RaftError `STORE_FAILED` on an I/O error, if the store is closed or has lost its lock, or after a
   *   failed write; `INTERNAL`, without saving anything, if a name or state is invalid
   */
  async save(states: ReadonlyMap<string, StoredState>): Promise<void> {
    for (const [name, state] of states) {
      assert(isGroupName(name), 'a group name must have 1 to 256 characters and no control characters');
      assert(isStoredState(state), 'the state to save must be valid');
    }
    const entries = [...states].map(entryOf);
    await this.#locked.write((log) => log.append(entries));
  }

  /**
   * Waits for pending calls, closes the log and releases the lock.
   *
   * @throws RaftError `STORE_FAILED` if the lock file cannot be removed; the store is still closed
   */
  close(): Promise<void> {
    return this.#locked.close((log) => log.close());
  }
}

interface LogOptions {
  readonly path: string;
  readonly ip: string;
  readonly user: FileUser;
  readonly compactAfterBytes: number;
  readonly checkLock: () => Promise<void>;
}

/**
 * The open log. It is compacted when the appended saves take up more space than the groups' current states.
 */
class GroupLog {
  readonly #options: LogOptions;
  /**
   * Each group's latest saved state. The states are kept in memory so that compaction does not have to reread
   * the log. Votes cannot be saved during a compaction, so rereading would delay them.
   */
  readonly #newest = new Map<string, Entry>();
  #file: AppendOnlyFile | null = null;
  #nextSequence = 1;
  #failure: unknown = null;
  #voters: Voters;

  constructor(options: LogOptions) {
    this.#options = options;
  }

  get voters(): Voters {
    return this.#voters;
  }

  /** Rewrites the log, because the voters are in its header. */
  async replaceVoters(voters: Voters): Promise<void> {
    this.#voters = voters;
    await this.#compact();
  }

  /**
   * Loads and rewrites the log. The rewrite makes the last save durable if that save was never synced. It
   * also replaces the file, which fences off any process that has lost the lock but still has the old file
   * open.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH` or `STORE_TOO_NEW`, leaving the log unchanged
   */
  async load(): Promise<Map<string, StoredState>> {
    const { states, nextSequence, voters } = await readLog(this.#options.path, this.#options.ip);
    this.#nextSequence = nextSequence;
    // A host that has saved no group has never voted, so its former list does not matter.
    this.#voters = states.size === 0 ? undefined : voters;
    for (const named of states) this.#newest.set(named[0], entryOf(named));
    await this.#compact();
    return states;
  }

  async #compact(): Promise<void> {
    const { path, ip, user, checkLock } = this.#options;
    // Windows cannot replace an open file.
    await this.close();
    this.#file = await AppendOnlyFile.create(
      path,
      linesOf(ip, this.#newest, { nextSequence: this.#nextSequence, voters: this.#voters }),
      user,
      checkLock,
    );
  }

  /**
   * Appends one save. After a write has failed, every later call rejects, because a retried sync can succeed
   * even though the data was lost.
   */
  async append(entries: readonly Entry[]): Promise<void> {
    if (this.#failure !== null) throw earlierWriteFailed(this.#options.path, this.#failure);
    try {
      const { appendedBytes = 0, initialBytes = 0 } = this.#file ?? {};
      if (appendedBytes > Math.max(this.#options.compactAfterBytes, initialBytes)) await this.#compact();
      await this.#file?.append(encodeLine({ generation: SAVES, sequence: this.#nextSequence }, entries));
      this.#nextSequence += 1;
      for (const entry of entries) this.#newest.set(entry[0], entry);
    } catch (cause) {
      this.#failure = cause;
      throw cause;
    }
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }
}

/** The id of the log's first section, which holds each group's state at the last compaction. */
const LIVE = 0;
/** The id of the log's second section, which holds one line per save since the last compaction. */
const SAVES = 1;

/** The header fields specific to a group log. */
interface Header {
  /** The number of groups at the last compaction. */
  readonly groups: number;
  readonly nextSequence: number;
  /** Earlier releases ignore this field, and drop it when they open the log. */
  readonly voters?: Voters;
}

/** The on-disk form of a group's state. */
type Entry = readonly [
  name: string,
  term: number,
  voteFor: string | null,
  promisedMs: number,
  learner?: number,
];

function entryOf([name, { term, voteFor, promisedMs, learner }]: readonly [string, StoredState]): Entry {
  const entry = [name, term, voteFor, promisedMs] as const;
  return learner === undefined ? entry : [...entry, learner];
}

function* linesOf(
  ip: string,
  entries: ReadonlyMap<string, Entry>,
  fields: Omit<Header, 'groups'>,
): Generator<Buffer> {
  const header: Header = { groups: entries.size, ...fields };
  yield encodeHeader('groups', LIVE, ip, header);
  yield* encodeList(LIVE, entries.values());
}

/** Reads a log, yielding to the event loop regularly. A torn last line is ignored. */
async function readLog(
  path: string,
  ip: string,
): Promise<Omit<Header, 'groups'> & { readonly states: Map<string, StoredState> }> {
  const states = new Map<string, StoredState>();
  const bytes = await readFileOrNull(path);
  if (bytes === null) return { states, nextSequence: 1 };
  const reader = new LineReader(path, bytes);
  const read = async (id: LineId): Promise<void> => {
    for (const [name, term, voteFor, promisedMs, learner] of reader.next(id) as readonly Entry[]) {
      const state =
        learner === undefined ? { term, voteFor, promisedMs } : { term, voteFor, promisedMs, learner };
      if (!isGroupName(name) || !isStoredState(state)) throw reader.corrupt('a field has an invalid value');
      states.set(name, state);
    }
    await reader.yieldIfDue();
  };
  const header = reader.header('groups', LIVE, ip) as Header;
  if (!isVoters(header.voters)) throw reader.corrupt('a field has an invalid value');
  for (let sequence = 1; states.size < header.groups; sequence += 1)
    await read({ generation: LIVE, sequence });
  let { nextSequence } = header;
  for (; reader.hasMore(); nextSequence += 1) await read({ generation: SAVES, sequence: nextSequence });
  return { states, nextSequence, voters: header.voters };
}
