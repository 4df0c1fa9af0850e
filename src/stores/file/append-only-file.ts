import { constants } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import type { FileUser } from '../permissions.ts';
import { open, replaceFile, supportsDsync } from './files.ts';
import { syncFile } from './sync.ts';

/**
 * The file is extended with this many zero bytes at a time. Most appends then leave the file's length
 * unchanged, which saves a metadata write.
 */
const PREALLOCATE_BYTES = 256 * 1024;

/** An append-only file with durable writes. */
export class AppendOnlyFile {
  /** The size in bytes at creation. */
  readonly initialBytes: number;
  readonly #file: FileHandle;
  /** The offset of the next line. */
  #end: number;
  #allocatedEnd: number;

  private constructor(file: FileHandle, initialBytes: number) {
    this.#file = file;
    this.initialBytes = initialBytes;
    this.#end = initialBytes;
    this.#allocatedEnd = initialBytes;
  }

  /** Atomically creates the file with its initial lines; see {@link replaceFile}. */
  static async create(
    path: string,
    lines: Iterable<Buffer>,
    user: FileUser,
    check?: () => Promise<void>,
  ): Promise<AppendOnlyFile> {
    const initialBytes = await replaceFile(path, lines, user, check);
    const flags = constants.O_WRONLY | (supportsDsync() ? constants.O_DSYNC : 0);
    return new AppendOnlyFile(await open(path, flags), initialBytes);
  }

  /** The number of bytes appended since creation. */
  get appendedBytes(): number {
    return this.#end - this.initialBytes;
  }

  /**
   * Appends `lines`, and resolves when they are durable. If the call rejects, the contents at the end of the
   * file are unknown.
   */
  async append(lines: Buffer): Promise<void> {
    const end = this.#end + lines.length;
    const hasRoom = end <= this.#allocatedEnd;
    await this.#write(hasRoom ? lines : Buffer.concat([lines], lines.length + PREALLOCATE_BYTES));
    if (!supportsDsync()) await syncFile(this.#file, 'datasync');
    if (!hasRoom) this.#allocatedEnd = end + PREALLOCATE_BYTES;
    this.#end = end;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #write(bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const { bytesWritten } = await this.#file.write(bytes, done, bytes.length - done, this.#end + done);
      done += bytesWritten;
    }
  }
}
