import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { RaftError } from '../../core/errors.js';
import { isShort, parseJsonInTurns } from '../../wire/parse-json.js';

/** How much memory all bodies that are being read may take together, and those that wait to be parsed, as a multiple of the largest one. */
const MAX_TOGETHER = 8;
/** How many pieces a body may have, however short it is. For each further piece it must have so many bytes. */
const MAX_PIECES = 1_000;
const MIN_PIECE_BYTES = 256;
/** The smallest buffer for a body that comes in pieces, in bytes. */
const MIN_ROOM_BYTES = 1_024;

/** A body that is being read. */
interface Body {
  /** One buffer for all pieces. By itself, each piece would take a hundred bytes more, however small it is. */
  bytes: Buffer;
  length: number;
  pieces: number;
  readonly giveUp: (reason: RaftError) => void;
}

/** Reads bodies and parses them, with a limit for each, and one for all of them together. */
export class Bodies {
  readonly #limitBytes: number;
  /** The bodies that are being read, the oldest first. */
  readonly #underWay = new Set<Body>();
  #heldBytes = 0;
  /** The length of the long texts that wait to be parsed, and the last of them. */
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  /** @param limitBytes the size of the largest body */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /**
   * Reads a whole body, and stops as soon as it is known to be too large.
   *
   * @param limitBytes the limit of this body; at most that of all
   * @throws RaftError `TOO_LARGE`; `UNREACHABLE` if the other side disconnects; `BUSY` if others need the memory
   */
  read(message: IncomingMessage, limitBytes: number = this.#limitBytes): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const over = (error?: RaftError): void => {
        message.off('data', add).off('close', lose).pause();
        if (this.#underWay.delete(body)) this.#heldBytes -= body.bytes.length;
        if (error === undefined) resolve(body.bytes.subarray(0, body.length));
        else reject(error);
      };
      const body: Body = { bytes: NOTHING, length: 0, pieces: 0, giveUp: over };
      const tooLarge = (): void =>
        over(new RaftError('TOO_LARGE', `the body is larger than ${limitBytes} bytes`));
      const lose = (cause?: Error): void =>
        over(new RaftError('UNREACHABLE', 'the connection was lost within the body', { cause }));
      const add = (chunk: Buffer): void => {
        if (body.length + chunk.length > limitBytes) tooLarge();
        else if (++body.pieces > MAX_PIECES + body.length / MIN_PIECE_BYTES)
          message.destroy(new RaftError('BAD_REQUEST', 'the body comes in too many pieces'));
        else {
          this.#heldBytes -= body.bytes.length;
          body.bytes = body.length === 0 ? chunk : joined(body, chunk, limitBytes);
          body.length += chunk.length;
          this.#heldBytes += body.bytes.length;
        }
        if (this.#heldBytes <= MAX_TOGETHER * this.#limitBytes) return;
        const [oldest] = this.#underWay;
        oldest?.giveUp(new RaftError('BUSY', 'too many large bodies are being received'));
      };
      this.#underWay.add(body);
      message.on('error', lose).on('close', lose);
      if (Number(message.headers['content-length'] ?? 0) > limitBytes) tooLarge();
      else message.on('data', add).on('end', over);
    });
  }

  /**
   * Parses the body of a request. Long ones take turns, each in small parts, and are dropped if the client disconnects: it returns a promise then.
   *
   * @throws SyntaxError if it is not JSON, or costs too much; RaftError `BUSY`, `UNREACHABLE`
   */
  parse(text: string, client: Socket): unknown {
    if (isShort(text)) return JSON.parse(text);
    if (this.#waiting + text.length > MAX_TOGETHER * this.#limitBytes)
      throw new RaftError('BUSY', 'too many long bodies are waiting to be parsed');
    this.#waiting += text.length;
    const parsed = this.#last.then(() => parseJsonInTurns(text, () => turnOf(client)));
    this.#last = parsed.catch(() => {});
    return parsed.finally(() => {
      this.#waiting -= text.length;
    });
  }
}

/** Returns a buffer with a further piece at the end of a body. It has room for more, so that few pieces need a new one. */
function joined({ bytes, length }: Body, chunk: Buffer, limitBytes: number): Buffer {
  const needed = length + chunk.length;
  const size = Math.min(limitBytes, Math.max(MIN_ROOM_BYTES, needed, 2 * bytes.length));
  const room = needed <= bytes.length ? bytes : Buffer.allocUnsafeSlow(size);
  if (room !== bytes) bytes.copy(room, 0, 0, length);
  chunk.copy(room, length);
  return room;
}

async function turnOf(client: Socket): Promise<void> {
  await turn();
  if (client.destroyed) throw new RaftError('UNREACHABLE', 'the client has disconnected');
}

const NOTHING = Buffer.alloc(0);
