import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, textOf } from '../core/errors.ts';
import type { NacosDatum } from '../core/nacos/messages.ts';
import type { NacosDatumStore } from '../node/nacos/store.ts';
import { checkFormat, replaceFile } from './file/files.ts';
import { checkStorePath, resolveStorePath } from './paths.ts';
import { DIRECTORY_MODE } from './permissions.ts';

const FORMAT = 1;
const SUFFIX = '.datum.json';
/** A store can hold more files than a process may have open, which is only 256 by default on macOS. */
const MAX_OPEN_FILES = 32;

/**
 * Stores each Nacos datum in its own file. Each file is named by a hash of the key, and is replaced
 * atomically. The directory is not locked, so give each node its own directory, on the same volume as the
 * node's `FileStore`. New files get mode 600, and new directories 700.
 */
export class NacosDatumFiles implements NacosDatumStore {
  /** The absolute path of the directory. */
  readonly path: string;

  /**
   * @param path a dedicated directory, created by `open` if necessary
   * @throws RaftError `BAD_OPTION` for an empty path, or outside development for a relative one
   */
  constructor(path: string) {
    checkStorePath('NacosDatumFiles', 'directory', path);
    this.path = resolveStorePath(path);
  }

  open(): Promise<readonly NacosDatum[]> {
    return this.#attempt('open', async () => {
      await mkdir(this.path, { recursive: true, mode: DIRECTORY_MODE });
      const files = (await readdir(this.path)).filter((file) => file.endsWith(SUFFIX));
      const datums: NacosDatum[] = [];
      for (let at = 0; at < files.length; at += MAX_OPEN_FILES) {
        const batch = files.slice(at, at + MAX_OPEN_FILES);
        datums.push(...(await Promise.all(batch.map((file) => this.#read(file)))));
      }
      return datums;
    });
  }

  write(datum: NacosDatum): Promise<void> {
    return this.#attempt('write', async () => {
      await replaceFile(this.#pathOf(datum.key), [JSON.stringify({ format: FORMAT, ...datum })], null);
    });
  }

  remove(key: string): Promise<void> {
    return this.#attempt('remove', () => rm(this.#pathOf(key), { force: true }));
  }

  async close(): Promise<void> {}

  #pathOf(key: string): string {
    return join(this.path, createHash('sha256').update(key).digest('hex') + SUFFIX);
  }

  async #read(file: string): Promise<NacosDatum> {
    const path = join(this.path, file);
    const raw = parse(await readFile(path, 'utf8'));
    // A file without a format number has format 1.
    checkFormat(path, raw?.format ?? FORMAT, FORMAT);
    const datum = toDatum(raw);
    if (datum !== null && this.#pathOf(datum.key) === path) return datum;
    throw new RaftError(
      'STORE_CORRUPT',
      `${path} is corrupt: the datum is malformed or does not match the file name`,
    );
  }

  async #attempt<T>(operation: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof RaftError) throw cause;
      throw new RaftError('STORE_FAILED', `${operation} in ${this.path} failed: ${textOf(cause)}`, { cause });
    }
  }
}

type Raw = (Partial<NacosDatum> & { readonly format?: unknown }) | null;

function parse(text: string): Raw {
  try {
    return JSON.parse(text) as Raw;
  } catch {
    return null;
  }
}

function toDatum(raw: Raw): NacosDatum | null {
  const { key, value, timestamp } = raw ?? {};
  if (typeof key !== 'string' || typeof value !== 'object' || value === null) return null;
  if (!Number.isSafeInteger(timestamp)) return null;
  return { key, value, timestamp: Number(timestamp) };
}
