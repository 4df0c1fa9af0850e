import { connect, createServer, type Socket } from 'node:net';
import type { RaftRequest, Receive, Transport } from 'raftbeat';

interface Line {
  readonly socket: Socket;
  readonly waiting: { resolve(reply: unknown): void; reject(error: Error): void }[];
}

/**
 * A lower bound for transport overhead: newline-delimited JSON over TCP, with no limits, validation or
 * shutdown.
 */
export class BareTransport implements Transport {
  readonly #lines = new Map<string, Line>();

  async start(local: string, receive: Receive): Promise<void> {
    createServer({ noDelay: true }, (socket) => {
      socket.on('error', () => {});
      readLines(socket, async (line) =>
        socket.write(`${JSON.stringify(await receive(JSON.parse(line), ''))}\n`),
      );
    }).listen(endpointOf(local));
  }

  request(to: string, request: RaftRequest): Promise<unknown> {
    const { socket, waiting } = this.#lines.get(to) ?? this.#dial(to);
    socket.write(`${JSON.stringify(request)}\n`);
    return new Promise((resolve, reject) => waiting.push({ resolve, reject }));
  }

  async stop(): Promise<void> {}

  #dial(to: string): Line {
    const line: Line = { socket: connect(endpointOf(to)).setNoDelay(), waiting: [] };
    readLines(line.socket, (text) => line.waiting.shift()?.resolve(JSON.parse(text)));
    line.socket.on('error', (error) => {
      this.#lines.delete(to);
      for (const { reject } of line.waiting) reject(error);
    });
    this.#lines.set(to, line);
    return line;
  }
}

function endpointOf(ip: string): { readonly host: string; readonly port: number } {
  const [host = '', port] = ip.split(':');
  return { host, port: Number(port) };
}

/** Calls the callback `whole` with each complete line that arrives on the socket. */
export function readLines(socket: Socket, whole: (line: string) => void): void {
  let rest = '';
  socket.setEncoding('utf8').on('data', (text: string) => {
    const lines = `${rest}${text}`.split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) whole(line);
  });
}
