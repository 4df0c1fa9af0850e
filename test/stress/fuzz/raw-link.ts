import { connect } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';

/** A complete, unmasked server frame. */
interface ServerFrame {
  readonly opcode: number;
  readonly text: string;
}

/** A raw TCP connection. */
export interface RawConnection {
  /** Writes the buffers one after the other. */
  send(pieces: readonly Buffer[]): Promise<void>;
  /**
   * Calls `find` with the bytes received so far, decoded as latin1, until `find` returns a non-null result.
   * Resolves with null if the connection closes first.
   */
  until<T>(find: (read: string) => T | null): Promise<T | null>;
  end(): void;
  destroy(): void;
}

export function rawConnection(ip: string): RawConnection {
  const [host, port] = ip.split(':');
  const socket = connect(Number(port), host);
  let read = '';
  let isClosed = false;
  let onProgress = (): void => {};
  socket
    .setEncoding('latin1')
    .on('data', (text: string) => {
      read += text;
      onProgress();
    })
    .on('error', () => {})
    .on('close', () => {
      isClosed = true;
      onProgress();
    });
  return {
    send: async (pieces) => {
      for (const piece of pieces) {
        if (!socket.destroyed) socket.write(piece);
        await turn();
      }
    },
    until: (find) =>
      new Promise((resolve) => {
        onProgress = () => {
          const found = find(read);
          if (found !== null || isClosed) resolve(found);
        };
        onProgress();
      }),
    end: () => socket.end(),
    destroy: () => socket.destroy(),
  };
}

/** Splits `bytes` at the given `places`. Each place is a fraction of the length, from 0 to 1. */
export function cutAt(bytes: Buffer, places: readonly number[]): readonly Buffer[] {
  const cuts = [...places.map((place) => Math.floor(place * bytes.length)), bytes.length].sort(
    (a, b) => a - b,
  );
  return cuts.map((end, at) => bytes.subarray(cuts[at - 1] ?? 0, end)).filter(({ length }) => length > 0);
}

/** Returns the status of the first response, or null if its headers have not arrived yet. */
export function statusIn(read: string): number | null {
  const status = /^HTTP\/1\.1 (\d{3}) [\s\S]*?\r\n\r\n/.exec(read)?.[1];
  return status === undefined ? null : Number(status);
}

/** Returns the headers of the first response. */
export function headersIn(read: string): Record<string, string> {
  const [, ...lines] = read.slice(0, read.indexOf('\r\n\r\n')).split('\r\n');
  return Object.fromEntries(
    lines.map((line) => [line.split(':', 1)[0]?.toLowerCase(), line.replace(/^[^:]*: /, '')]),
  );
}

/** Returns the complete WebSocket frames that arrived after the first HTTP response. */
export function framesIn(read: string): readonly ServerFrame[] {
  const bytes = Buffer.from(read.slice(read.indexOf('\r\n\r\n') + 4), 'latin1');
  const frames: ServerFrame[] = [];
  for (let at = 0; at + 2 <= bytes.length;) {
    const short = (bytes[at + 1] ?? 0) & 0x7f;
    const from = at + (short < 126 ? 2 : short === 126 ? 4 : 10);
    if (from > bytes.length) break;
    const length =
      short < 126 ? short : bytes.readUIntBE(from - (short === 126 ? 2 : 6), short === 126 ? 2 : 6);
    if (from + length > bytes.length) break;
    frames.push({ opcode: (bytes[at] ?? 0) & 0x0f, text: bytes.toString('utf8', from, from + length) });
    at = from + length;
  }
  return frames;
}

const CLOSE = 8;

/** Returns true if a close frame has arrived, and null otherwise. */
export function closeFrameIn(read: string): true | null {
  return framesIn(read).some(({ opcode }) => opcode === CLOSE) || null;
}

/** Returns the text messages that the server sent. */
export function textsIn(read: string): readonly string[] {
  return framesIn(read).flatMap(({ opcode, text }) => (opcode === 1 ? [text] : []));
}
