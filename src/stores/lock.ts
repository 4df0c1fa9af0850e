import { lchown, link, mkdir, readFile, rmdir, stat, utimes, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftError } from '../core/errors.ts';
import { ifExists, retryWhileBusy, rm, succeeds } from './file/files.ts';
import { isRunning, type LockOwner, newOwner, parseOwner, TOUCH_INTERVAL_MS } from './lock-owner.ts';
import { listenAsOwner, removeSocket } from './lock-socket.ts';
import { DIRECTORY_MODE, FILE_MODE, type FileUser } from './permissions.ts';

/**
 * The owner of a lock touches the lock file periodically. If the owner's process cannot be checked, the lock
 * is stale after this many missed touches.
 */
const MISSED_TOUCHES = 5;
const GUARD_ABANDONED_MS = 10_000;
const ACQUIRE_TIMEOUT_MS = 2 * GUARD_ABANDONED_MS;
const RETRY_MS = 20;
/** How `link` fails on a file system without hard links: on Linux, macOS, Windows and FUSE, respectively. */
const NO_HARD_LINKS: readonly unknown[] = ['EPERM', 'ENOTSUP', 'EISDIR', 'ENOSYS'];

/**
 * Tokens of released locks whose files could not be removed. If a lock file has this process's pid but its
 * token is not in this set, the lock is still held, perhaps by a worker thread or a second copy of this
 * module.
 */
const releasedTokens = new Set<string>();

/**
 * An exclusive lock file that can be taken over once its owner has died. On the same host and in the same pid
 * namespace, the pid shows whether the owner is running, together with `/proc` or a local socket. Other
 * processes watch the modification time of the file, which the owner touches every second.
 *
 * The file is written under another name and then hard-linked, so readers never see it half-written. A
 * malformed file can only result from a power failure, and counts as stale.
 *
 * All I/O is asynchronous: a stalled volume must not block the application's event loop.
 */
export class FileLock {
  readonly #path: string;
  readonly #token: string;
  readonly #fileId: string;
  readonly #timer: NodeJS.Timeout;
  readonly #stopListening: () => void;
  /** When the lock file was last confirmed to contain our token, measured at the start of that read. */
  #verifiedAt = -Infinity;
  #isTouching = false;
  #isReleased = false;

  private constructor(
    path: string,
    token: string,
    fileId: string,
    stopListening: () => void,
    onLost: () => void,
  ) {
    this.#path = path;
    this.#token = token;
    this.#fileId = fileId;
    this.#stopListening = stopListening;
    this.#timer = setInterval(() => void this.#touch(onLost), TOUCH_INTERVAL_MS).unref();
  }

  /**
   * Acquires the lock. May wait up to 20 s, either while another process takes over a stale lock, or to see
   * whether the current owner still touches the file.
   *
   * @param onLost called once if the lock is removed or taken over while it is held
   * @param user gets the lock file, so that the store's user can take over a lock that root leaves behind
   * @throws RaftError `STORE_IN_USE` with the owner's pid, `STORE_FAILED`; or a file system error
   */
  static async acquire(path: string, onLost: () => void, user: FileUser = null): Promise<FileLock> {
    const self = await newOwner();
    const draft = `${path}.${self.token}`;
    const deadline = performance.now() + ACQUIRE_TIMEOUT_MS;
    const takeover = new Takeover(path, self);
    const tryLink = (): Promise<boolean> => succeeds(link(draft, path), 'EEXIST');
    const attempt = async (): Promise<boolean> =>
      (await tryLink()) || ((await takeover.removeIfStale()) && tryLink());
    const stopListening = self.start === null ? listenAsOwner(self.token) : () => {};
    try {
      await writeFile(draft, `${JSON.stringify(self)}\n`, { flag: 'wx', mode: FILE_MODE });
      if (user !== null) await lchown(draft, user.uid, user.gid).catch(() => {});
      const fileId = await fileIdOf(draft);
      while (!(await retryWhileBusy(attempt))) {
        if (performance.now() > deadline)
          throw new RaftError('STORE_FAILED', `could not acquire ${path} within ${ACQUIRE_TIMEOUT_MS} ms`);
        await delay(RETRY_MS);
      }
      return new FileLock(path, self.token, fileId, stopListening, onLost);
    } catch (error) {
      stopListening();
      throw explainLinkError(path, error);
    } finally {
      // A leftover temporary file is harmless, whereas throwing here would leak the lock.
      await rm(draft, { force: true }).catch(() => {});
    }
  }

  /**
   * Whether this instance still holds the lock. The check normally makes a single `stat` call instead of the
   * four calls needed to read the lock file, because every save waits for the result.
   *
   * NFS may answer `stat` from a cache, which can hide a takeover. This method therefore also reads the file
   * if enough time has passed since the last read for another process to have taken over the lock.
   */
  async isHeld(): Promise<boolean> {
    const isSameFile = (await ifExists(fileIdOf(this.#path))) === this.#fileId;
    const isRecent = performance.now() - this.#verifiedAt < (MISSED_TOUCHES - 1) * TOUCH_INTERVAL_MS;
    return (isSameFile && isRecent) || this.#verifyToken();
  }

  /**
   * Removes the lock file if this instance still holds the lock. Even if the removal fails, this process can
   * acquire the lock again.
   */
  async release(): Promise<void> {
    this.#isReleased = true;
    clearInterval(this.#timer);
    try {
      if (await retryWhileBusy(() => this.#verifyToken())) await rm(this.#path, { force: true });
    } catch (error) {
      // Mark the token as released only after the removal has failed. If the token were marked earlier,
      // another store in this process could take over the lock, and the removal would delete that store's
      // lock file.
      releasedTokens.add(this.#token);
      throw error;
    } finally {
      this.#stopListening();
    }
  }

  async #verifyToken(): Promise<boolean> {
    const startedAt = performance.now();
    const isOurs = parseOwner((await readLock(this.#path)) ?? '')?.token === this.#token;
    this.#verifiedAt = isOurs ? startedAt : -Infinity;
    return isOurs;
  }

  async #touch(onLost: () => void): Promise<void> {
    // Run one touch at a time. On a stalled volume, overlapping touches would occupy the whole thread pool,
    // which the application needs too.
    if (this.#isTouching) return;
    this.#isTouching = true;
    try {
      if (await this.#verifyToken()) await utimes(this.#path, new Date(), new Date());
      else if (!this.#isReleased) {
        clearInterval(this.#timer);
        onLost();
      }
    } catch {
      // An unreadable lock file does not mean that the lock is lost. If the error persists, a save will
      // report it.
    }
    this.#isTouching = false;
  }
}

/**
 * Removes another owner's lock if the lock is stale. Deciding whether it is stale can take several calls to
 * `removeIfStale`.
 */
class Takeover {
  readonly #path: string;
  readonly #self: LockOwner;
  #firstSeen: { readonly token: string; readonly mtimeMs: number; readonly at: number } | null = null;

  constructor(path: string, self: LockOwner) {
    this.#path = path;
    this.#self = self;
  }

  /**
   * Removes the lock file if it is stale.
   *
   * @returns true if the lock is gone, false if the caller must wait and retry
   * @throws RaftError `STORE_IN_USE`
   */
  async removeIfStale(): Promise<boolean> {
    const text = await readLock(this.#path);
    if (text === null) return true;
    const owner = parseOwner(text);
    if (owner !== null && !releasedTokens.has(owner.token)) {
      const isAlive = (await isRunning(owner, this.#self)) ?? (await this.#isTouched(owner));
      if (isAlive === null) return false;
      if (isAlive) throw this.#inUse(owner);
      if (owner.start === null) await removeSocket(owner.token);
    }
    return this.#remove(text, 0);
  }

  #inUse({ pid, namespace }: LockOwner): RaftError {
    const advice =
      pid === this.#self.pid && namespace === this.#self.namespace
        ? 'that is this process, so create the node only once, or give each member of one cluster its own store. If a watcher such as bun --watch has reloaded it in place, use a MemoryStore in development'
        : 'stop that process. Several processes need a member list, in which each has its own id and store, or replicas';
    return new RaftError('STORE_IN_USE', `${this.#path} is held by process ${pid}: ${advice}`);
  }

  /**
   * A live owner updates the lock file's modification time periodically. Returns whether these updates are
   * still happening, or null while it is too early to tell.
   */
  async #isTouched({ token, beatMs }: LockOwner): Promise<boolean | null> {
    if (beatMs === null) return false;
    const startedAt = performance.now();
    const stats = await ifExists(stat(this.#path));
    if (stats === null) return null;
    const { mtimeMs } = stats;
    if (token !== this.#firstSeen?.token) this.#firstSeen = { token, mtimeMs, at: performance.now() };
    if (mtimeMs !== this.#firstSeen.mtimeMs) return true;
    return startedAt - this.#firstSeen.at < MISSED_TOUCHES * beatMs ? null : false;
  }

  /**
   * Removes the lock if it still contains `staleText`. A guard directory makes the check and the removal
   * exclusive. Without the guard, two processes could both find the lock stale, and the slower process would
   * remove the faster process's new lock.
   *
   * Removing an abandoned guard would cause the same race. An abandoned guard therefore stays until the stale
   * lock is gone, and the processes compete for a second guard at `level + 1`.
   */
  async #remove(staleText: string, level: number): Promise<boolean> {
    const guard = `${this.#path}.takeover${level === 0 ? '' : `.${level}`}`;
    if (await succeeds(mkdir(guard, DIRECTORY_MODE), 'EEXIST')) {
      try {
        if ((await readLock(this.#path)) === staleText) await rm(this.#path, { force: true });
        return true;
      } finally {
        await ifExists(rmdir(guard));
      }
    }
    const isGone = (await isAbandoned(guard)) && (await this.#remove(staleText, level + 1));
    if (isGone) await ifExists(rmdir(guard));
    return isGone;
  }
}

/** Returns a clearer error if `cause` shows that the file system has no hard links, and otherwise `cause`. */
function explainLinkError(path: string, cause: unknown): unknown {
  const { code, syscall } = cause as NodeJS.ErrnoException;
  if (syscall !== 'link' || !NO_HARD_LINKS.includes(code)) return cause;
  return new RaftError(
    'STORE_FAILED',
    `cannot create ${path} as a hard link (${code}). The store needs a file system with hard links, which FAT, exFAT and some shared folders lack: move it to another disk`,
    { cause },
  );
}

async function isAbandoned(guard: string): Promise<boolean> {
  const stats = await ifExists(stat(guard));
  // Use the absolute difference, because the modification time is in the future if the clock was set back.
  return stats !== null && Math.abs(Date.now() - stats.mtimeMs) > GUARD_ABANDONED_MS;
}

function readLock(path: string): Promise<string | null> {
  return ifExists(readFile(path, 'utf8'));
}

/** Returns an id for a file. The inode number alone is not enough, because file systems reuse it. */
async function fileIdOf(path: string): Promise<string> {
  const { ino, birthtimeNs, size } = await stat(path, { bigint: true });
  return `${ino} ${birthtimeNs} ${size}`;
}
