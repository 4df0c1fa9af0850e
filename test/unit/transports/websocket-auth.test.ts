import { createHmac } from 'node:crypto';
import * as http from 'node:http';
import { describe, expect, test, vi } from 'vitest';
import { HttpAuth } from '../../../src/transports/http/auth.ts';
import { MessageSigner } from '../../../src/transports/websocket/message-signer.ts';
import { answerPeer, listening, PEER, rejection, SECRET, SNAPSHOT } from '../../support/transports/http.ts';
import { dialed, introduction, peer, peerViaProxy } from '../../support/transports/websocket.ts';

const KEY = Buffer.alloc(32, 7);

function signers() {
  return { dialer: new MessageSigner(KEY, 'dialer'), taker: new MessageSigner(KEY, 'taker') };
}

/** Returns the headers of a signed handshake that is addressed to `to` but was never delivered. */
async function captureHandshake(to: string): Promise<Record<string, string>> {
  const calls: http.IncomingHttpHeaders[] = [];
  const spy = await listening(
    http.createServer().on('upgrade', ({ headers }, socket) => {
      calls.push(headers);
      socket.destroy();
    }),
  );
  const dialer = await peer({ secret: SECRET, address: (ip) => (ip === to ? spy : ip) });
  await rejection(dialer.ask(to));
  const headers = introduction(to, encodeURIComponent(dialer.ip));
  for (const name of ['x-raftbeat-process', 'x-raftbeat-auth']) headers[name] = String(calls[0]?.[name]);
  return headers;
}

describe('A signed WebSocket message', () => {
  test('is accepted in either direction when messages arrive in order', () => {
    const { dialer, taker } = signers();
    const texts = ['{"q":1}', '', 'ü🙂'];
    expect(texts.map((text) => taker.verify(dialer.sign(text)))).toEqual(texts);
    expect(texts.map((text) => dialer.verify(taker.sign(text)))).toEqual(texts);
  });

  test.each<[string, (sent: readonly string[]) => string]>([
    ['was changed', ([first = '']) => `${first.slice(0, -1)}!`],
    ['was cut short', ([first = '']) => first.slice(0, 20)],
    ['is out of order', ([, second = '']) => second],
    ['is empty', () => ''],
  ])('is rejected if it %s', (_, change) => {
    const { dialer, taker } = signers();
    expect(taker.verify(change([dialer.sign('one'), dialer.sign('two')]))).toBeNull();
  });

  test('is rejected if it is replayed, sent back to its sender, or verified with another key', () => {
    const { dialer, taker } = signers();
    const sent = dialer.sign('one');
    expect(new MessageSigner(KEY, 'dialer').verify(sent)).toBeNull();
    expect(new MessageSigner(Buffer.alloc(32, 8), 'taker').verify(sent)).toBeNull();
    expect(taker.verify(sent)).toBe('one');
    expect(taker.verify(sent)).toBeNull();
  });
});

test('the signing key of a WebSocket connection is derived in the same way as in released versions', () => {
  const expected = createHmac('sha256', SECRET).update('["key","digest","salt"]').digest();
  expect(new HttpAuth(SECRET, 1_000).keyFor('digest', 'salt')).toEqual(expected);
});

describe('When WebSocketTransport has a secret', () => {
  test('nodes with the same secret communicate in both directions', async () => {
    const [a, b] = [await peer({ secret: SECRET }), await peer({ secret: SECRET })];
    for (let round = 0; round < 3; round++) {
      expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
      expect(await b.ask(a.ip)).toEqual(SNAPSHOT);
    }
  });

  test.each([
    ['has no secret', undefined],
    ['has a different secret', 'another secret of some length'],
  ])('a peer that %s is rejected', async (_, secret) => {
    const b = await peer({ secret: SECRET });
    const a = await peer(secret === undefined ? {} : { secret });
    expect((await rejection(a.ask(b.ip))).code).toBe('UNAUTHORIZED');
    expect((await rejection(b.ask(a.ip))).code).toBe('UNAUTHORIZED');
  });

  test('a replayed handshake is rejected', async () => {
    const b = await peer({ secret: SECRET });
    const headers = await captureHandshake(b.ip);
    expect((await dialed(b.ip, headers)).status).toBe(101);
    expect((await dialed(b.ip, headers)).status).toBe(401);
  });

  test('a replayed handshake is rejected even after the cache of seen handshakes has rotated', async () => {
    const b = await peer({ secret: SECRET, authWindowMs: 1_000 });
    // Fake a long uptime. Otherwise the node would reject the replayed handshake as signed before startup,
    // and the test would not exercise the replay cache.
    vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 3_600_000);
    const start = Date.now();
    const clock = vi.spyOn(Date, 'now');
    const signedAt = (ms: number): Promise<Record<string, string>> => {
      clock.mockReturnValue(start + ms);
      return captureHandshake(b.ip);
    };
    const statusAt = async (ms: number, headers: Record<string, string>): Promise<number> => {
      clock.mockReturnValue(start + ms);
      return (await dialed(b.ip, headers)).status;
    };
    // The first handshake starts the replay cache's rotation period. After twice `authWindowMs`, the cache
    // starts a new set of seen requests.
    expect(await statusAt(0, await signedAt(0))).toBe(101);
    const [used, unused] = [await signedAt(1_900), await signedAt(1_900)];
    expect(await statusAt(1_900, used)).toBe(101);
    expect(await statusAt(2_500, unused), 'a new handshake with the same timestamp').toBe(101);
    expect(await statusAt(2_500, used), 'the replay').toBe(401);
  });

  test('a node sends no requests over a connection that was opened with a replayed handshake', async () => {
    const b = await peer({ secret: SECRET });
    const { a, proxy } = await peerViaProxy(b.ip, { secret: SECRET });
    let call = Buffer.alloc(0);
    proxy.passed = (data) => {
      call = Buffer.concat([call, data]);
    };
    // This test restarts node `b` and then replays a handshake that node `a` sent before the restart. Set the
    // clock ahead while `a` signs the handshake, so that its timestamp is later than the restart.
    vi.spyOn(Date, 'now').mockReturnValueOnce(Date.now() + 25_000);
    await a.ask(b.ip);
    await b.transport.stop();
    await b.transport.start(b.ip, answerPeer);
    const names = ['x-raftbeat-ip', 'x-raftbeat-process', 'x-raftbeat-to', 'x-raftbeat-auth'];
    const headers = names.map((name) => [
      name,
      new RegExp(`${name}: (.*)\r`, 'i').exec(String(call))?.[1] ?? '',
    ]);
    expect((await dialed(b.ip, Object.fromEntries(headers))).status).toBe(101);
    expect(await b.ask(a.ip)).toEqual(SNAPSHOT);
  });

  test('the handshake completes even if the first request is aborted', async () => {
    const a = await peer({ secret: SECRET });
    const b = await peer({ secret: SECRET, address: (ip) => (ip === a.ip ? 'nowhere' : ip) });
    const abort = new AbortController();
    const asked = rejection(a.ask(b.ip, PEER, abort.signal));
    abort.abort();
    expect((await asked).code).toBe('ABORTED');
    await expect.poll(() => b.ask(a.ip).catch(() => null)).toEqual(SNAPSHOT);
  });

  test('a node that receives an unsigned message drops the message and closes the connection', async () => {
    const received: unknown[] = [];
    const b = await peer({ secret: SECRET }, async (request, from) => {
      received.push(request);
      return answerPeer(request, from);
    });
    const { a, proxy } = await peerViaProxy(b.ip, { secret: SECRET });
    await a.ask(b.ip);
    const frame = Buffer.from(JSON.stringify({ q: 99, m: PEER }));
    // An RFC 6455 final text frame with a zero mask.
    proxy.inject(Buffer.concat([Buffer.from([0x81, 0x80 | frame.length, 0, 0, 0, 0]), frame]));
    await proxy.ended();
    expect(received).toHaveLength(1);
  });
});
