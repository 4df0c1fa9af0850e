import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { checkOwner } from '../stored-state.ts';
import { checkFormat, corrupt, readFileOrNull } from './files.ts';

const FORMAT = 1;
/** The target line length. Short lines bound the time for which encoding or parsing blocks the event loop. */
const LINE_CHARACTERS = 32_768;
/** A reader yields to the event loop after this many bytes. */
const YIELD_EVERY_BYTES = 65_536;
const NEWLINE = 10;
const CHECKSUM_LENGTH = 9;
const SECTOR = 512;
const HEAD = /^[0-9a-f]{8} (\d+) (\d+) (\d+) /;
const PARTIAL_HEAD = /^[0-9a-f]{0,8}( \d*){0,3}$/;
const HEAD_LENGTH_MAX = CHECKSUM_LENGTH + 3 * 17;

/** A registry snapshot, a registry log, or a group log. */
export type FileKind = 'base' | 'tail' | 'groups';

/** Identifies a line by its file's generation and its sequence number. */
export interface LineId {
  readonly generation: number;
  readonly sequence: number;
}

/**
 * Encodes a line as `<CRC-32> <generation> <sequence> <JSON length> <JSON>`. The content never includes a
 * newline or a zero byte, so a newline always ends the line and zeros always mean unwritten space.
 */
export function encodeLine(id: LineId, content: unknown): Buffer {
  return encodeJson(id, JSON.stringify(content));
}

function encodeJson({ generation, sequence }: LineId, json: string): Buffer {
  const payload = `${generation} ${sequence} ${Buffer.byteLength(json)} ${json}`;
  return Buffer.from(`${crc32(payload).toString(16).padStart(8, '0')} ${payload}\n`);
}

/** Encodes the first line of a file. */
export function encodeHeader(kind: FileKind, generation: number, ip: string, more: object = {}): Buffer {
  return encodeLine({ generation, sequence: 0 }, { format: FORMAT, kind, ip, ...more });
}

/** Splits `items` into short lines, numbered from 1. */
export function* encodeList(generation: number, items: Iterable<unknown>): Generator<Buffer> {
  let sequence = 0;
  let line: string[] = [];
  let length = 0;
  for (const item of items) {
    const json = JSON.stringify(item);
    line.push(json);
    length += json.length;
    if (length < LINE_CHARACTERS) continue;
    yield encodeJson({ generation, sequence: ++sequence }, `[${line.join(',')}]`);
    line = [];
    length = 0;
  }
  if (line.length > 0) yield encodeJson({ generation, sequence: ++sequence }, `[${line.join(',')}]`);
}

export class LineReader {
  /** The offset after the last line read. */
  position = 0;
  readonly path: string;
  readonly #bytes: Buffer;
  #yieldAt = YIELD_EVERY_BYTES;

  /** @param bytes the file's contents; trailing zeros are preallocated space */
  constructor(path: string, bytes: Buffer) {
    let end = bytes.length;
    while (end > 0 && bytes[end - 1] === 0) end -= 1;
    this.path = path;
    this.#bytes = bytes.subarray(0, end);
  }

  /** Reads a file and returns a reader for it. @throws RaftError `STORE_CORRUPT` if the file is missing */
  static async open(path: string): Promise<LineReader> {
    const bytes = await readFileOrNull(path);
    if (bytes === null) throw corrupt(path, 'it is missing');
    return new LineReader(path, bytes);
  }

  get linesRead(): Buffer {
    return this.#bytes.subarray(0, this.position);
  }

  get isAtEnd(): boolean {
    return this.position === this.#bytes.length;
  }

  /**
   * Parses and validates the first line.
   *
   * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`
   */
  header(kind: FileKind, generation: number, ip: string): unknown {
    const header = this.next({ generation, sequence: 0 }) as Record<'format' | 'kind' | 'ip', unknown>;
    checkFormat(this.path, header.format, FORMAT);
    if (header.kind !== kind) throw this.corrupt(`it is not a ${kind} file`);
    checkOwner(this.path, String(header.ip), ip);
    return header;
  }

  /**
   * Parses the next line.
   *
   * @throws RaftError `STORE_CORRUPT` unless it is intact and has the expected id
   */
  next(id: LineId): unknown {
    const end = this.#bytes.indexOf(NEWLINE, this.position);
    const line = this.#bytes.subarray(this.position, Math.max(end, this.position));
    const json = jsonOf(line, id);
    if (json === null) throw this.corrupt(`line ${id.sequence} is damaged or missing`);
    this.position = end + 1;
    return JSON.parse(json.toString());
  }

  /**
   * Yields to the event loop if enough bytes have been read. Call this method after each line, so that
   * reading a large file does not block the event loop.
   */
  async yieldIfDue(): Promise<void> {
    if (this.position < this.#yieldAt) return;
    this.#yieldAt = this.position + YIELD_EVERY_BYTES;
    await yieldToEventLoop();
  }

  /** Whether another line follows, not counting a torn last line. */
  hasMore(): boolean {
    return !this.isAtEnd && !this.#isTorn();
  }

  corrupt(reason: string, cause?: unknown): Error {
    return corrupt(this.path, reason, cause);
  }

  /**
   * Whether the next line is torn, meaning that its write was interrupted. A torn line is always the last
   * line, and it is either truncated or missing a sector. This distinguishes it from a line that was
   * corrupted later.
   */
  #isTorn(): boolean {
    const rest = this.#bytes.subarray(this.position);
    const end = rest.indexOf(NEWLINE);
    if (end !== -1 && end !== rest.length - 1) return false;
    return (end === -1 && isTruncated(rest)) || this.#hasUnwrittenSector();
  }

  #hasUnwrittenSector(): boolean {
    for (let from = this.position; from < this.#bytes.length;) {
      const to = Math.min(from - (from % SECTOR) + SECTOR, this.#bytes.length);
      if (this.#bytes.subarray(from, to).every((byte) => byte === 0)) return true;
      from = to;
    }
    return false;
  }
}

function jsonOf(line: Buffer, { generation, sequence }: LineId): Buffer | null {
  const head = HEAD.exec(line.toString('latin1', 0, HEAD_LENGTH_MAX));
  if (head === null || Number(head[1]) !== generation || Number(head[2]) !== sequence) return null;
  const json = line.subarray(head[0].length);
  if (json.length !== Number(head[3])) return null;
  const checksum = Number.parseInt(head[0].slice(0, CHECKSUM_LENGTH), 16);
  return crc32(line.subarray(CHECKSUM_LENGTH)) === checksum ? json : null;
}

function isTruncated(rest: Buffer): boolean {
  const prefix = rest.toString('latin1', 0, HEAD_LENGTH_MAX);
  const head = HEAD.exec(prefix);
  return head === null ? PARTIAL_HEAD.test(prefix) : rest.length <= head[0].length + Number(head[3]);
}
