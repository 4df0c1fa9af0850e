import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { listening } from './http.ts';

/** A slow proxy splits each chunk into pieces of these sizes, and delays each piece. */
const PIECES = [1, 7, 64, Number.POSITIVE_INFINITY];
const PIECE_MS = 1;

/**
 * Starts a TCP proxy to `target` that can stall, inject and drop traffic. With `isSlow`, it
 * fragments the data.
 */
export async function proxyTo(target: string, { isSlow = false } = {}) {
  const [host = '', port] = target.split(':');
  const ends = new Set<Socket>();
  const targets = new Set<Socket>();
  const lost = new Set<Socket>();
  const proxy = {
    ip: '',
    /** The number of connections made so far. */
    connections: 0,
    isHeld: false,
    /** Silently drops all traffic on current connections, leaving them half-open. */
    lose: () => {
      for (const end of ends) lost.add(end);
    },
    /** Called with all data that goes to the target. */
    passed: (_: Buffer): void => {},
    cut: () => {
      for (const end of ends) end.destroy();
    },
    /** Injects data into the stream to the target. */
    inject: (data: Buffer) => {
      for (const end of targets) end.write(data);
    },
    /** Resolves when no connection is left. */
    ended: () => Promise.all([...targets].map((end) => end.closed || once(end, 'close'))),
  };
  const server = createServer((near) => {
    proxy.connections++;
    const far = connect(Number(port), host);
    targets.add(far);
    const pass = (from: Socket, to: Socket): void => {
      ends.add(from);
      const write = isSlow ? slowly(to) : (data: Buffer) => to.write(data);
      from.on('data', (data: Buffer) => proxy.isHeld || lost.has(from) || write(data));
      from.on('error', () => {}).on('close', () => to.destroy());
    };
    near.on('data', (data: Buffer) => proxy.passed(data));
    pass(near, far);
    pass(far, near);
  });
  proxy.ip = await listening(server);
  return proxy;
}

function slowly(to: Socket): (data: Buffer) => void {
  let last = Promise.resolve();
  return (data) => {
    let at = 0;
    for (const size of PIECES) {
      const piece = data.subarray(at, at + size);
      at += size;
      last = last.then(() => delay(PIECE_MS)).then(() => void (piece.length > 0 && to.write(piece)));
    }
  };
}
