import { connect, type Socket } from 'node:net';

/** The data received on one connection. */
export interface Exchange {
  readonly text: string;
  /** Whether the server closed the connection in time. */
  readonly isClosed: boolean;
}

/**
 * How long a client waits for a response if it keeps its side of the connection open. The server may never
 * respond in that case.
 */
const IDLE_TIMEOUT_MS = 150;
/**
 * How long a client waits for the server after a half-close. The timeout can be generous, because the server
 * always responds and closes.
 */
const CLOSE_TIMEOUT_MS = 10_000;

/** Sends `chunks` on a new connection, and reads until the server closes it or goes silent. */
export function exchange(
  ip: string,
  chunks: readonly (string | Buffer)[],
  { ends = true, gapMs = 0 }: { readonly ends?: boolean; readonly gapMs?: number } = {},
): Promise<Exchange> {
  const [host, port] = ip.split(':');
  const socket = connect({ host: host ?? '', port: Number(port), allowHalfOpen: true });
  const read: Buffer[] = [];
  return new Promise((resolve) => {
    const timeoutMs = ends ? CLOSE_TIMEOUT_MS : IDLE_TIMEOUT_MS;
    let timer = setTimeout(() => finish(false), 10 * timeoutMs);
    const finish = (isClosed: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve({ text: Buffer.concat(read).toString('latin1'), isClosed });
    };
    const wait = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => finish(false), timeoutMs);
    };
    socket.on('data', (chunk: Buffer) => {
      read.push(chunk);
      wait();
    });
    socket.on('error', () => {});
    socket.on('end', () => finish(true)).on('close', () => finish(true));
    void write(socket, chunks, gapMs).then(() => {
      if (ends) socket.end();
      wait();
    });
  });
}

async function write(socket: Socket, chunks: readonly (string | Buffer)[], gapMs: number): Promise<void> {
  for (const chunk of chunks) {
    if (socket.destroyed) return;
    socket.write(chunk);
    if (gapMs > 0) await new Promise((resolve) => setTimeout(resolve, gapMs));
  }
}

export interface RawResponse {
  readonly status: number;
  readonly head: string;
  readonly body: string;
}

/** Parses a sequence of HTTP responses. Throws if one is malformed or truncated. */
export function responses(text: string, isHead = false): readonly RawResponse[] {
  const found: RawResponse[] = [];
  for (let rest = text; rest !== '';) {
    const [whole, status] = /^HTTP\/1\.1 (\d{3}) [^\r\n]*\r\n(?:[^\r\n]+\r\n)*\r\n/.exec(rest) ?? [];
    if (whole === undefined) throw new Error(`no response: ${JSON.stringify(rest.slice(0, 200))}`);
    const length = isHead ? 0 : Number(/\r\ncontent-length: (\d+)\r\n/i.exec(whole)?.[1] ?? 0);
    if (rest.length < whole.length + length) throw new Error(`truncated response: ${JSON.stringify(rest)}`);
    found.push({
      status: Number(status),
      head: whole,
      body: rest.slice(whole.length, whole.length + length),
    });
    rest = rest.slice(whole.length + length);
  }
  return found;
}

/** Builds a raw POST request. */
export function post(path: string, headers: Readonly<Record<string, string>>, body: string | Buffer): Buffer {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.concat([
    Buffer.from(`POST ${path} HTTP/1.1\r\nhost: x\r\n${lines.join('')}\r\n`, 'latin1'),
    Buffer.from(body),
  ]);
}
