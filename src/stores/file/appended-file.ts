import { constants } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { open, replaceFile } from './files.js';

/**
 * The file grows in zero-filled steps of this size. Most appends then leave its length unchanged, which saves a metadata write.
 */
const ROOM_BYTES = 256 * 1024;

/** An append-only file with durable writes. */
export class AppendedFile {
  /** The size in bytes at creation. */
  readonly begin: number;
  readonly #file: FileHandle;
  /** The offset of the next line. */
  #end: number;
  #roomUntil: number;

  private constructor(file: FileHandle, begin: number) {
    this.#file = file;
    this.begin = begin;
    this.#end = begin;
    this.#roomUntil = begin;
  }

  /** Atomically creates the file with its initial lines; see {@link replaceFile}. */
  static async create(
    path: string,
    lines: Iterable<Buffer>,
    check?: () => Promise<void>,
  ): Promise<AppendedFile> {
    const begin = await replaceFile(path, lines, check);
    const flags = constants.O_WRONLY | (writesAreDurable() ? constants.O_DSYNC : 0);
    return new AppendedFile(await open(path, flags), begin);
  }

  /** The number of bytes appended since creation. */
  get grown(): number {
    return this.#end - this.begin;
  }

  /** Resolves once `lines` are durable. After a rejection, the end of the file is undefined. */
  async append(lines: Buffer): Promise<void> {
    const end = this.#end + lines.length;
    const hasRoom = end <= this.#roomUntil;
    await this.#write(hasRoom ? lines : Buffer.concat([lines], lines.length + ROOM_BYTES));
    if (!writesAreDurable()) await this.#file.datasync();
    if (!hasRoom) this.#roomUntil = end + ROOM_BYTES;
    this.#end = end;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #write(bytes: Buffer): Promise<void> {
    for (let done = 0; done < bytes.length; ) {
      const { bytesWritten } = await this.#file.write(bytes, done, bytes.length - done, this.#end + done);
      done += bytesWritten;
    }
  }
}

/** `O_DSYNC` writes and syncs in one call. Outside Linux, the flag is missing or weaker than an explicit sync. */
function writesAreDurable(): boolean {
  return process.platform === 'linux';
}
