// A TCP transport, checked with `transportContract`. It is not ready for production: it opens a connection per
// request, accepts messages of any size, and neither encrypts nor authenticates them.
// Run: node examples/tcp-transport.ts [ADDRESS,ADDRESS,ADDRESS]
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { RaftError, type RaftRequest, type Receive, type RequestOptions, type Transport } from 'raftbeat';
import { transportContract } from 'raftbeat/testing';

class TcpTransport implements Transport {
  #server: Server | null = null;
  readonly #sockets = new Set<Socket>();

  async start(local: string, receive: Receive): Promise<void> {
    if (this.#server !== null) throw new RaftError('INVALID_STATE', 'the transport is already running');
    this.#server = createServer({ allowHalfOpen: true }, (socket) => {
      this.#track(socket);
      this.#answer(socket, receive).catch(() => socket.destroy());
    });
    await once(this.#server.listen(addressOf(local)), 'listening');
  }

  async request(to: string, request: RaftRequest, { signal }: RequestOptions): Promise<unknown> {
    if (this.#server === null) throw new RaftError('NOT_RUNNING', 'the transport is not running');
    signal.throwIfAborted();
    const socket = this.#track(connect({ ...addressOf(to), signal }));
    socket.end(JSON.stringify(request));
    return JSON.parse(await readAll(socket));
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = null;
    for (const socket of this.#sockets) socket.destroy();
    if (server?.listening === true) await once(server.close(), 'close');
  }

  async #answer(socket: Socket, receive: Receive): Promise<void> {
    const request: unknown = JSON.parse(await readAll(socket));
    socket.end(JSON.stringify(await receive(request, `${socket.remoteAddress}`)));
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => {}).once('close', () => this.#sockets.delete(socket));
  }
}

/** Reads until the other side ends the stream. */
function readAll(socket: Socket): Promise<string> {
  let text = '';
  socket.setEncoding('utf8').on('data', (chunk) => (text += chunk));
  return new Promise((resolve, reject) => {
    socket.once('end', () => resolve(text));
    socket.once('close', () => reject(new Error('the connection was closed')));
  });
}

function addressOf(ip: string): { host: string; port: number } {
  const [host = '', port] = ip.split(':');
  return { host, port: Number(port) };
}

// With a test runner, call test(name, run) for each case instead.
const members = (process.argv[2] ?? '127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003').split(',');
const cases = transportContract({
  async create(count) {
    const ips = members.slice(0, count);
    return { ips, transports: ips.map(() => new TcpTransport()), dispose: async () => {} };
  },
});
for (const { name, run } of cases) {
  await run();
  console.log('ok', name);
}
