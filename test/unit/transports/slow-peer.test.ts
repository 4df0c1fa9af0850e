import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { type BusListener, BusTransport } from '../../../src/transports/bus/bus.ts';
import type { BusMessage } from '../../../src/transports/bus/bus-message.ts';
import {
  MAX_OVERDUE,
  OVERDUE_MS,
  type Permit,
  PROBE_MS,
  RequestLimiter,
  THROTTLE_AT,
} from '../../../src/transports/http/request-limiter.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import {
  answerPeer,
  ask,
  cleanups,
  client,
  listening,
  PEER,
  rejection,
  SNAPSHOT,
  TYPE,
} from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
  cleanups.push(() => vi.useRealTimers());
});

describe('After several HTTP requests to a peer have timed out', () => {
  /** Lets enough requests time out to throttle the peer. The server replies to later requests immediately. */
  async function throttled() {
    const server = createServer();
    const sockets: Socket[] = [];
    server.on('connection', (socket) => sockets.push(socket));
    const ip = await listening(server);
    const transport = await client();
    const overdue: ServerResponse[] = [];
    while (overdue.length < THROTTLE_AT) {
      const deadline = new AbortController();
      const failure = rejection(transport.request(ip, PEER, { signal: deadline.signal }));
      overdue.push((await once(server, 'request'))[1]);
      deadline.abort();
      expect((await failure).code).toBe('ABORTED');
    }
    server.on('request', (_, res) => res.setHeader('content-type', TYPE).end(JSON.stringify(SNAPSHOT)));
    const allClosed = Promise.all(
      sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve))),
    );
    return { ip, transport, sockets, overdue, allClosed };
  }

  test('a late reply is discarded, and the next request reuses the connection', async () => {
    const { ip, transport, sockets, overdue } = await throttled();
    const reply = ask(transport, ip);
    overdue[0]?.setHeader('content-type', TYPE).end('"late"');
    expect(await reply).toEqual(SNAPSHOT);
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual(Array(THROTTLE_AT).fill(false));
  });

  test('the transport replaces the unresponsive connections', async () => {
    const { ip, transport, sockets, allClosed } = await throttled();
    const replies = Promise.all([ask(transport, ip), ask(transport, ip)]);
    vi.advanceTimersByTime(PROBE_MS);
    expect(await replies).toEqual([SNAPSHOT, SNAPSHOT]);
    expect(sockets).toHaveLength(THROTTLE_AT + 1);
    vi.advanceTimersByTime(OVERDUE_MS);
    await allClosed;
  });

  test('stop() leaves no request, connection or timer behind', async () => {
    const { ip, transport, allClosed } = await throttled();
    const waiting = rejection(ask(transport, ip));
    await transport.stop();
    expect((await waiting).code).toBe('ABORTED');
    await allClosed;
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('RequestLimiter', () => {
  /** Simulates a peer that never replies. Requests to that peer time out after 450 ms. */
  function silentPeer() {
    const limiter = new RequestLimiter('b', () => {});
    const counts = { opened: 0, open: 0 };
    const send = (): void => {
      const deadline = new AbortController();
      setTimeout(() => deadline.abort(), 450);
      const open = (permit: Permit): void => {
        counts.opened++;
        counts.open++;
        const close = (): void => {
          counts.open--;
          permit.release(false);
        };
        deadline.signal.addEventListener('abort', () => permit.markOverdue(close));
      };
      limiter.acquire(deadline.signal).then(open, () => {});
    };
    return { counts, send };
  }

  test('opens about one connection per second to a peer that never responds', async () => {
    const { counts, send } = silentPeer();
    setInterval(send, 100);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(counts.opened).toBeGreaterThan(30);
    expect(counts.opened).toBeLessThan(40);
    expect(counts.open).toBeLessThan(MAX_OVERDUE);
  });

  test('lets a burst of requests through, but limits how many timed-out requests stay open', async () => {
    const { counts, send } = silentPeer();
    for (let sent = 0; sent < 100; sent++) send();
    await vi.advanceTimersByTimeAsync(500);
    expect(counts).toEqual({ opened: 100, open: MAX_OVERDUE });
  });
});

test('WebSocketTransport connects to a peer whose handshake takes three seconds', async () => {
  const server = createServer();
  const ip = await listening(server);
  const busy = new WebSocketTransport({ listen: false });
  cleanups.push(() => busy.stop());
  await busy.start(ip, answerPeer);
  const reply = (await peer()).ask(ip);
  const upgrade = (await once(server, 'upgrade')) as [IncomingMessage, Socket, Buffer];
  vi.advanceTimersByTime(3_000);
  await turn();
  busy.upgrade(...upgrade);
  expect(await reply).toEqual(SNAPSHOT);
});

test('BusTransport waits several seconds for a silent peer before failing a request with UNREACHABLE', async () => {
  const open = vi.fn(async (_local: string, _listener: BusListener) => {});
  const ids: number[] = [];
  const send = ({ frame }: BusMessage) => void (frame.q !== undefined && ids.push(frame.q));
  const transport = new BusTransport({ open, send, close: async () => {} });
  cleanups.push(() => transport.stop());
  await transport.start('a', answerPeer);
  const deliver = (frame: BusMessage['frame']) =>
    open.mock.calls[0]?.[1].onMessage({ from: 'b', process: '1', to: null, frame });
  const [reply, failure] = [ask(transport, 'b'), rejection(ask(transport, 'b'))];
  deliver({ h: 1 });
  vi.advanceTimersByTime(4_000);
  deliver({ a: ids[0] as number, m: SNAPSHOT });
  expect(await reply).toEqual(SNAPSHOT);
  vi.advanceTimersByTime(11_000);
  expect((await failure).code).toBe('UNREACHABLE');
});
