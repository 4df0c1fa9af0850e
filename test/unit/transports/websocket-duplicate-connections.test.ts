import { once } from 'node:events';
import * as http from 'node:http';
import { describe, expect, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { cleanups, listening, PEER, rejection, SNAPSHOT } from '../../support/transports/http.ts';
import { dialed, introduction, next, peer } from '../../support/transports/websocket.ts';

/**
 * A node id that sorts before any address. When two nodes dial each other, they keep the connection that was
 * opened by the node with the smaller id.
 */
const LESSER = '!';
/** A node id that sorts after any address. */
const GREATER = '~';

/** Starts a test-controlled fake peer with the id `ip`, and a real transport that can reach the fake peer. */
async function fakePeer(ip: string) {
  const server = http.createServer();
  const taker = new WebSocketServer({ server, autoPong: false });
  taker.on('headers', (lines) => lines.push(`x-raftbeat-ip: ${ip}`, 'x-raftbeat-process: 1'));
  const address = await listening(server);
  const b = await peer({ pingMs: 60_000, address: (to) => (to === ip ? address : to) });
  /** Waits until the real transport dials the fake peer and sends its first request. */
  const called = async () => {
    const [socket] = (await once(taker, 'connection')) as [WebSocket];
    return { socket, question: await next(socket) };
  };
  return { b, called, call: () => dialed(b.ip, introduction(b.ip, ip)) };
}

/** Waits until the socket receives a message or closes. */
function heard(socket: WebSocket): Promise<unknown> {
  return Promise.race([next(socket), once(socket, 'close').then(() => 'closed')]);
}

describe('When two nodes open WebSocket connections to each other', () => {
  test('the node with the larger id leaves the redundant connection open', async () => {
    const { b, called, call } = await fakePeer(LESSER);
    const [{ socket }, asked] = await Promise.all([
      called().then((first) => {
        first.socket.send(JSON.stringify({ a: 0, m: SNAPSHOT }));
        return first;
      }),
      b.ask(LESSER),
    ]);
    expect(asked).toEqual(SNAPSHOT);
    socket.on('ping', (payload) => socket.pong(payload));
    expect((await call()).status).toBe(101);
    socket.ping();
    await once(socket, 'pong');
    socket.send(JSON.stringify({ q: 1, m: PEER }));
    expect(await heard(socket)).toEqual({ a: 1, m: SNAPSHOT });
  });

  test('the node with the smaller id drains and then closes the redundant connection', async () => {
    const { b, called } = await fakePeer(GREATER);
    void rejection(b.ask(GREATER));
    const { socket } = await called();
    const headers = introduction(b.ip, GREATER);
    const other = new WebSocket(`ws://${b.ip}/raft/link`, { headers, autoPong: false });
    cleanups.push(() => other.terminate());
    let pings = 0;
    other.on('ping', () => pings++);
    const [mark] = await once(socket, 'ping');
    other.send(JSON.stringify({ q: 1, m: PEER }));
    expect(await heard(other)).toEqual({ a: 1, m: SNAPSHOT });
    expect(pings).toBe(0);
    socket.pong(mark);
    const [payload] = await once(other, 'ping');
    other.send(JSON.stringify({ q: 2, m: PEER }));
    other.pong(payload);
    expect(await heard(other)).toEqual({ a: 2, m: SNAPSHOT });
    await once(other, 'close');
  });
});

test.each([LESSER, GREATER])(
  'A second WebSocket connection from the peer "%s" replaces the first connection',
  async (ip) => {
    const { b, call } = await fakePeer(ip);
    const [first, second] = [await call(), await call()];
    const asked = b.ask(ip);
    const over = await Promise.race([
      next(first.socket).then(() => 'the first'),
      next(second.socket).then(() => 'the second'),
    ]);
    expect(over).toBe('the second');
    second.socket.send(JSON.stringify({ a: 0, m: SNAPSHOT }));
    expect(await asked).toEqual(SNAPSHOT);
  },
);
