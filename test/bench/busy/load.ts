import { once } from 'node:events';
import { connect } from 'node:net';

/**
 * Runs `clients` keep-alive connections, each with one request in flight. `stop` returns the throughput in
 * requests per second.
 *
 * The connections are raw sockets, because Node's HTTP client is slower than the server and would limit the
 * rate. The server sends each response in one small write, so no parser is needed.
 */
export function startLoad(url: string, clients: number): { stop(): Promise<number> } {
  const { hostname, port, pathname } = new URL(url);
  const request = `GET ${pathname} HTTP/1.1\r\nHost: ${hostname}\r\n\r\n`;
  const startedAt = performance.now();
  let responses = 0;
  let isStopped = false;
  const closed = Array.from({ length: clients }, () => {
    const socket = connect({ host: hostname, port: Number(port), noDelay: true });
    socket.write(request);
    socket.on('data', () => {
      responses++;
      if (isStopped) socket.destroy();
      else socket.write(request);
    });
    return once(socket, 'close');
  });
  return {
    async stop() {
      isStopped = true;
      await Promise.all(closed);
      return (1_000 * responses) / (performance.now() - startedAt);
    },
  };
}
