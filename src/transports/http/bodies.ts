import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { RaftError } from '../../core/errors.ts';
import { isShort, parseJsonIncrementally } from '../../wire/parse-json.ts';

/**
 * The memory budget, as a multiple of the body limit. There is one such budget for the bodies being read, and
 * another for the bodies queued for parsing.
 */
const BUDGET_BODIES = 8;
/**
 * The base limit on the number of chunks in a body. The limit grows by one chunk for every `MIN_CHUNK_BYTES`
 * received.
 */
const MAX_CHUNKS = 1_000;
const MIN_CHUNK_BYTES = 256;
/** The initial buffer size for a body with several chunks. */
const MIN_BUFFER_BYTES = 1_024;

/** A partially received body. */
interface Body {
  /**
   * Chunks are copied into one buffer, because each retained chunk costs about 100 bytes of
   * overhead.
   */
  bytes: Buffer;
  length: number;
  chunks: number;
  readonly abort: (reason: RaftError) => void;
}

/** Reads and parses HTTP bodies within a per-body limit and a shared memory budget. */
export class BodyReader {
  readonly #limitBytes: number;
  /** The bodies being read, oldest first. They are evicted in this order. */
  readonly #reading = new Set<Body>();
  #heldBytes = 0;
  /** The total length of the bodies queued for parsing. */
  #queuedLength = 0;
  #lastParse: Promise<unknown> = Promise.resolve();

  /** @param limitBytes the maximum size of one body */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /**
   * Reads a complete body. Rejects as soon as the body is known to exceed the limit.
   *
   * @param limitBytes must not exceed the constructor's limit
   * @throws RaftError `TOO_LARGE`; `UNREACHABLE` on disconnect; `BUSY` if the body is evicted to
   * free memory
   */
  read(message: IncomingMessage, limitBytes: number = this.#limitBytes): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const finish = (error?: RaftError): void => {
        message.off('data', add).off('close', onDisconnect).pause();
        if (this.#reading.delete(body)) this.#heldBytes -= body.bytes.length;
        if (error === undefined) resolve(body.bytes.subarray(0, body.length));
        else reject(error);
      };
      const body: Body = { bytes: EMPTY, length: 0, chunks: 0, abort: finish };
      const tooLarge = (): void =>
        finish(new RaftError('TOO_LARGE', `the body is larger than ${limitBytes} bytes`));
      const onDisconnect = (cause?: Error): void =>
        finish(new RaftError('UNREACHABLE', 'connection closed before the body was complete', { cause }));
      const add = (chunk: Buffer): void => {
        if (body.length + chunk.length > limitBytes) tooLarge();
        else if (++body.chunks > MAX_CHUNKS + body.length / MIN_CHUNK_BYTES)
          message.destroy(new RaftError('BAD_REQUEST', 'the body is split into too many chunks'));
        else {
          this.#heldBytes -= body.bytes.length;
          body.bytes = body.length === 0 ? chunk : appendChunk(body, chunk, limitBytes);
          body.length += chunk.length;
          this.#heldBytes += body.bytes.length;
        }
        if (this.#heldBytes <= BUDGET_BODIES * this.#limitBytes) return;
        const [oldest] = this.#reading;
        oldest?.abort(new RaftError('BUSY', 'too many large bodies are being received'));
      };
      this.#reading.add(body);
      message.on('error', onDisconnect).on('close', onDisconnect);
      if (Number(message.headers['content-length'] ?? 0) > limitBytes) tooLarge();
      else message.on('data', add).on('end', finish);
    });
  }

  /**
   * Parses a request body. Short bodies are parsed synchronously. For a long body, the method returns a
   * promise. Long bodies are parsed incrementally and one at a time, and parsing stops if the client
   * disconnects.
   *
   * @throws SyntaxError if the JSON is invalid or too complex; RaftError `BUSY`, `UNREACHABLE`
   */
  parse(text: string, client: Socket): unknown {
    if (isShort(text)) return JSON.parse(text);
    if (this.#queuedLength + text.length > BUDGET_BODIES * this.#limitBytes)
      throw new RaftError('BUSY', 'too many large bodies are waiting to be parsed');
    this.#queuedLength += text.length;
    const parsed = this.#lastParse.then(() =>
      parseJsonIncrementally(text, () => yieldWhileConnected(client)),
    );
    this.#lastParse = parsed.catch(() => {});
    return parsed.finally(() => {
      this.#queuedLength -= text.length;
    });
  }
}

/** Appends a chunk, doubling the buffer when it is full. */
function appendChunk({ bytes, length }: Body, chunk: Buffer, limitBytes: number): Buffer {
  const needed = length + chunk.length;
  const size = Math.min(limitBytes, Math.max(MIN_BUFFER_BYTES, needed, 2 * bytes.length));
  const buffer = needed <= bytes.length ? bytes : Buffer.allocUnsafeSlow(size);
  if (buffer !== bytes) bytes.copy(buffer, 0, 0, length);
  chunk.copy(buffer, length);
  return buffer;
}

async function yieldWhileConnected(client: Socket): Promise<void> {
  await turn();
  if (client.destroyed) throw new RaftError('UNREACHABLE', 'the client has disconnected');
}

const EMPTY = Buffer.alloc(0);
