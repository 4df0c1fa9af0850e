import { constants } from 'node:fs';
import * as fs from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { checkOption, RaftError, textOf } from '../../core/errors.ts';
import { errorField } from '../../runtime/errors.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { DIRECTORY_MODE, FILE_MODE, type FileUser } from '../permissions.ts';
import { syncFile } from './sync.ts';

/** Windows reports these error codes while another program, such as a virus scanner, has the file open. */
const IN_USE: readonly unknown[] = ['EACCES', 'EBUSY', 'EPERM'];
const BUSY_TIMEOUT_MS = 5_000;
const RETRY_MS = 20;

/** Options for `FileStore` and `FileGroupStore`. */
export interface FileStoreOptions {
  /**
   * The log size in bytes, 0 or more, that triggers compaction. The log must also be larger than the
   * compacted data. A higher value means fewer writes, but more disk space and a slower start.
   *
   * @default 4 MiB
   */
  readonly compactAfterBytes?: number;
}

/** @throws RaftError `BAD_OPTION` */
export function compactionThreshold(owner: string, options: FileStoreOptions): number {
  checkUnknownOptions(owner, options, ['compactAfterBytes']);
  const { compactAfterBytes = 4 * 1024 * 1024 } = options;
  checkOption(
    'compactAfterBytes',
    compactAfterBytes >= 0,
    'a non-negative number of bytes',
    compactAfterBytes,
  );
  return compactAfterBytes;
}

export const open: typeof fs.open = (...all) => retryWhileBusy(() => fs.open(...all));
export const rm: typeof fs.rm = (...all) => retryWhileBusy(() => fs.rm(...all));

/** Runs `action`. On Windows, retries for up to 5 s while another program has the file open. */
export async function retryWhileBusy<T>(action: () => T | Promise<T>): Promise<T> {
  for (const end = performance.now() + BUSY_TIMEOUT_MS; ; await delay(RETRY_MS)) {
    try {
      return await action();
    } catch (error) {
      const isInUse = process.platform === 'win32' && IN_USE.includes((error as NodeJS.ErrnoException).code);
      if (!isInUse || performance.now() > end) throw error;
    }
  }
}

/** Reads a file, or its first `length` bytes. Returns null if it does not exist. */
export async function readFileOrNull(path: string, length?: number): Promise<Buffer | null> {
  try {
    // Reject symbolic links: the first save would replace the link, and a dangling link would look like an
    // empty store.
    const file = await open(path, constants.O_RDONLY | (constants.O_NOFOLLOW ?? 0));
    try {
      if (length === undefined) return await file.readFile();
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, 0);
      return buffer.subarray(0, bytesRead);
    } finally {
      await file.close();
    }
  } catch (error) {
    if (errorField(error, 'code') === 'ENOENT') return null;
    throw error;
  }
}

export function tempPath(path: string): string {
  return `${path}.tmp`;
}

/** Opens an empty file for writing. A new file is private to `user`. */
async function createFile(path: string, user: FileUser): Promise<fs.FileHandle> {
  if (user === null) return open(path, 'w', FILE_MODE);
  // The store's user could have planted a link here, and root must not hand over the link's target.
  await rm(path, { force: true });
  const file = await open(path, 'wx', FILE_MODE);
  // Some file systems and containers do not let root change an owner. That must not stop a node that runs as root.
  await file.chown(user.uid, user.gid).catch(() => {});
  return file;
}

/**
 * Replaces a file atomically and durably.
 *
 * @param check called just before the rename; if it throws, the old file stays
 * @returns the file size in bytes
 */
export async function replaceFile(
  path: string,
  parts: Iterable<string | Buffer>,
  user: FileUser,
  check?: () => Promise<void>,
): Promise<number> {
  const file = await createFile(tempPath(path), user);
  let size = 0;
  try {
    for (const part of parts) {
      await file.writeFile(part);
      size += part.length;
    }
    await syncFile(file);
  } finally {
    await file.close();
  }
  await check?.();
  await retryWhileBusy(() => fs.rename(tempPath(path), path));
  await syncDirectory(dirname(path));
  return size;
}

/**
 * Does the same as `replaceFile`, but takes four event-loop turns instead of eight. An election waits for
 * this write, and one turn of a saturated service can take hundreds of milliseconds.
 */
export async function replaceSmallFile(path: string, text: string, user: FileUser): Promise<void> {
  if (!supportsDsync() || user !== null) {
    await replaceFile(path, [text], user);
    return;
  }
  const { O_WRONLY, O_CREAT, O_TRUNC, O_SYNC, O_RDONLY } = constants;
  const handles = [
    open(tempPath(path), O_WRONLY | O_CREAT | O_TRUNC | O_SYNC, FILE_MODE),
    open(dirname(path), O_RDONLY),
  ] as const;
  // Wait for both `open` calls, even if one fails. Otherwise the `open` of the temporary file could still be
  // pending, and could truncate that file during the next save.
  const opened = await Promise.allSettled(handles);
  try {
    const [file, parent] = await Promise.all(handles);
    await file.writeFile(text);
    await fs.rename(tempPath(path), path);
    await syncFile(parent);
  } finally {
    // Closing has no effect on durability, so the caller need not wait for it.
    for (const handle of opened) if (handle.status === 'fulfilled') handle.value.close().catch(() => {});
  }
}

/**
 * `O_DSYNC` writes and syncs in one call. Outside Linux, the flag is missing or weaker than an explicit sync.
 */
export function supportsDsync(): boolean {
  return process.platform === 'linux';
}

export async function removeFiles(paths: readonly string[]): Promise<void> {
  for (const path of paths) await rm(path, { force: true });
  if (paths[0] !== undefined) await syncDirectory(dirname(paths[0]));
}

export async function syncDirectory(path: string): Promise<void> {
  // Node cannot sync a directory on Windows.
  if (process.platform === 'win32') return;
  const directory = await open(path, constants.O_RDONLY);
  try {
    await syncFile(directory);
  } finally {
    await directory.close();
  }
}

export async function makeDirectory(path: string): Promise<void> {
  const first = await fs.mkdir(path, { recursive: true, mode: DIRECTORY_MODE });
  if (first === undefined) return;
  // Sync the parent of each new directory. Otherwise a power failure could lose the whole store.
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncDirectory(dirname(made));
}

/**
 * Creates the error that every save throws after a write has failed. A failed write leaves unknown contents
 * at the end of the files.
 */
export function earlierWriteFailed(path: string, cause: unknown): RaftError {
  const reason = `an earlier write failed (${textOf(cause)}); fix the cause and reopen the store`;
  return new RaftError('STORE_FAILED', `cannot save ${path}: ${reason}`, { cause });
}

export function corrupt(path: string, reason: string, cause?: unknown): RaftError {
  return new RaftError(
    'STORE_CORRUPT',
    `${path} is corrupt: ${reason}. Move all of this store's files aside and restart the node, which will rejoin with an empty store. ` +
      'Do not restore a backup: the node could vote twice in one term',
    { cause },
  );
}

/**
 * Checks a file's format number. Each file is written in the lowest format that can hold its contents, so
 * downgrading raftbeat works until a newer feature is used. A new field needs no new format if older versions
 * can safely ignore and drop the field.
 *
 * All formats share the same framing, so that a file in a newer format can be told apart from a corrupt file.
 *
 * @param newest the newest format that this version supports
 * @throws RaftError `STORE_TOO_NEW`; `STORE_CORRUPT` if the number is missing or invalid
 */
export function checkFormat(path: string, format: unknown, newest: number): void {
  if (!Number.isSafeInteger(format) || Number(format) < 1)
    throw corrupt(path, 'its format number is missing or invalid');
  if (Number(format) <= newest) return;
  const reason = `it uses format ${format}, but this version of raftbeat supports only formats up to ${newest}`;
  throw new RaftError(
    'STORE_TOO_NEW',
    `cannot open ${path}: ${reason}. The file is unchanged; upgrade raftbeat`,
  );
}

/** Returns the result of `operation`, or null if its file does not exist. */
export async function ifExists<T>(operation: Promise<T>): Promise<T | null> {
  return (await succeeds(operation, 'ENOENT')) ? operation : null;
}

/** Returns false if `operation` fails with `expectedCode`, and rethrows any other error. */
export async function succeeds(operation: Promise<unknown>, expectedCode: string): Promise<boolean> {
  try {
    await operation;
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === expectedCode) return false;
    throw error;
  }
}
