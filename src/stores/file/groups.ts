import { join } from 'node:path';
import { assert, checkOption, type RaftError } from '../../core/errors.js';
import type { StoredState } from '../../core/outputs.js';
import type { GroupStore } from '../../host/group-store.js';
import { isGroupName } from '../../wire/limits.js';
import { isPath, LockedPlace } from '../locked-place.js';
import { isStoredState } from '../stored-state.js';
import { AppendedFile } from './appended-file.js';
import { type FileStoreOptions, limitOf, readFileOrNull, unsound } from './files.js';
import { encodeHeader, encodeLine, encodeList, type LinePlace, LineReader } from './lines.js';

/** Options of a `FileGroupStore`. */
export type FileGroupStoreOptions = FileStoreOptions;

/**
 * Keeps the states of many groups in one log, the file `groups` in its directory. Each save appends one line with all its states, which is
 * durable when it resolves (D4). A crash at any moment loses nothing that was acknowledged, and leaves all states of the present save or
 * none. Any other content of the log is an error, and never passes for an empty store.
 *
 * After a write has failed, it saves no more until it is opened again.
 *
 * While open, it holds the lock file `groups.lock`, by the rules of `FileStore`. It also uses `groups.tmp`, and names that begin with
 * `groups.lock`.
 */
export class FileGroupStore implements GroupStore {
  readonly durable = true;
  readonly #compactAfterBytes: number;
  readonly #place: LockedPlace<GroupLog>;

  /**
   * @param directory `open` creates it if it is missing; it may hold other files
   * @throws RaftError `BAD_OPTION` unless it is a string that is not empty, and the options are in range
   */
  constructor(directory: string, options: FileGroupStoreOptions = {}) {
    checkOption('directory', isPath(directory), 'the path of a directory', directory);
    this.#compactAfterBytes = limitOf(options);
    this.#place = new LockedPlace(join(directory, 'groups'));
  }

  /** The absolute path of the log. */
  get path(): string {
    return this.#place.path;
  }

  /**
   * Locks the log, reads it, and writes it anew. Everything that it returns is durable, even if the process that saved it was killed
   * half-way. From then on the log belongs to `ip`.
   *
   * @throws RaftError `STORE_IN_USE` naming the process that holds it (even if this very store is open), `STORE_CORRUPT`,
   *   `STORE_MISMATCH`, `STORE_TOO_NEW`, `STORE_FAILED`
   */
  open(ip: string, lost?: (error: RaftError) => void): Promise<ReadonlyMap<string, StoredState>> {
    return this.#place.open(async (checkLock) => {
      const log = new GroupLog({
        path: this.path,
        ip,
        compactAfterBytes: this.#compactAfterBytes,
        checkLock,
      });
      return [log, await log.load()];
    }, lost);
  }

  /**
   * @throws RaftError `STORE_FAILED`, also if the store is not open or has lost its lock, and always after a write has failed;
   *   `INTERNAL` if a name or a state is out of bounds. Then nothing was saved
   */
  async save(states: ReadonlyMap<string, StoredState>): Promise<void> {
    for (const [name, state] of states) {
      assert(
        isGroupName(name),
        'the name of a group is a text of 1 to 256 characters, none of which controls',
      );
      assert(isStoredState(state), 'a state to be saved is within its bounds');
    }
    const entries = [...states].map(entryOf);
    await this.#place.write((log) => log.append(entries));
  }

  /**
   * Closes the log and removes the lock, after all earlier calls are done.
   *
   * @throws RaftError `STORE_FAILED` if the lock file could not be removed; the store is closed all the same
   */
  close(): Promise<void> {
    return this.#place.close((log) => log.close());
  }
}

interface LogPlace {
  readonly path: string;
  readonly ip: string;
  readonly compactAfterBytes: number;
  readonly checkLock: () => Promise<void>;
}

/** The log of an open store. When the saves take more room than the states, it is written anew. */
class GroupLog {
  readonly #place: LogPlace;
  /** The last entry of each group. Votes wait while the log is written anew, and reading it for that would take too long. */
  readonly #newest = new Map<string, Entry>();
  #file: AppendedFile | null = null;
  #nextSequence = 1;
  #failure: unknown = null;

  constructor(place: LogPlace) {
    this.#place = place;
  }

  /**
   * Reads the log, and writes it anew. So all that is returned is durable, even if the process that saved it was killed half-way. That
   * process may still have the former file open, but not this one.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`; then the log has not changed
   */
  async load(): Promise<Map<string, StoredState>> {
    const { states, nextSequence } = await readLog(this.#place.path, this.#place.ip);
    this.#nextSequence = nextSequence;
    for (const named of states) this.#newest.set(named[0], entryOf(named));
    await this.#writeAnew();
    return states;
  }

  async #writeAnew(): Promise<void> {
    const { path, ip, checkLock } = this.#place;
    // Windows does not replace a file that is open.
    await this.close();
    this.#file = await AppendedFile.create(path, linesOf(ip, this.#newest, this.#nextSequence), checkLock);
  }

  /** After a failure it refuses: it is unknown what is on the disk, and a sync that is repeated may succeed although data was lost. */
  async append(entries: readonly Entry[]): Promise<void> {
    if (this.#failure !== null) throw unsound(this.#place.path, this.#failure);
    try {
      const { grown = 0, begin = 0 } = this.#file ?? {};
      if (grown > Math.max(this.#place.compactAfterBytes, begin)) await this.#writeAnew();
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

/** Two kinds of lines: first the states when the log was written anew, then one line for each save since. */
const LIVE = 0;
const SAVES = 1;

/** Further fields of the first line. */
interface Header {
  /** How many groups had a state when the log was written anew. */
  readonly groups: number;
  readonly nextSequence: number;
}

/** The state of a group as it is written in a line. */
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

function* linesOf(ip: string, entries: ReadonlyMap<string, Entry>, nextSequence: number): Generator<Buffer> {
  const header: Header = { groups: entries.size, nextSequence };
  yield encodeHeader('groups', LIVE, ip, header);
  yield* encodeList(LIVE, entries.values());
}

/** Reads a log, with other work in between. Ignores a save at the end that was not written completely. */
async function readLog(
  path: string,
  ip: string,
): Promise<{ readonly states: Map<string, StoredState>; readonly nextSequence: number }> {
  const states = new Map<string, StoredState>();
  const bytes = await readFileOrNull(path);
  if (bytes === null) return { states, nextSequence: 1 };
  const reader = new LineReader(path, bytes);
  const read = async (place: LinePlace): Promise<void> => {
    for (const [name, term, voteFor, promisedMs, learner] of reader.next(place) as readonly Entry[]) {
      const state =
        learner === undefined ? { term, voteFor, promisedMs } : { term, voteFor, promisedMs, learner };
      if (!isGroupName(name) || !isStoredState(state)) throw reader.corrupt('a field is out of bounds');
      states.set(name, state);
    }
    await reader.rest();
  };
  const header = reader.header('groups', LIVE, ip) as Header;
  for (let sequence = 1; states.size < header.groups; sequence += 1)
    await read({ generation: LIVE, sequence });
  let { nextSequence } = header;
  for (; reader.hasMore(); nextSequence += 1) await read({ generation: SAVES, sequence: nextSequence });
  return { states, nextSequence };
}
