import { createHmac } from 'node:crypto';
import type { OutgoingHttpHeaders } from 'node:http';
import { describe, expect, test, vi } from 'vitest';
import { HttpAuth, signableRead } from '../../../src/transports/http/auth.ts';
import {
  type Answer,
  answerPeer,
  ask,
  client,
  impostor,
  PEER,
  post,
  rejection,
  SECRET,
  SNAPSHOT,
  send,
  serve,
  TYPE,
} from '../../support/transports/http.ts';

const BODY = JSON.stringify(PEER);
const NEW_SECRET = 'the secret that replaces it';

/** Several checks answer with status 401. Only the message shows that the replay cache rejected a request. */
const REJECTED_AS_REPLAY = {
  status: 401,
  body: { code: 'UNAUTHORIZED', message: expect.stringContaining('is a replay') },
};

interface Parts {
  readonly secret: string;
  readonly method: string;
  readonly path: string;
  readonly to: string;
  readonly time: number;
  readonly nonce: string;
  readonly body: string;
}

/**
 * Makes every transport appear to have started an hour ago, so that no request seems to predate its startup.
 */
function fakeLongUptime(): void {
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 3_600_000);
}

let made = 0;

function hmac(secret: string, head: readonly unknown[], body: string): string {
  return createHmac('sha256', secret)
    .update(`${JSON.stringify(head)}\n${body}`)
    .digest('hex');
}

/** An independent implementation of request signing. */
function sign(to: string, parts: Partial<Parts> = {}): OutgoingHttpHeaders {
  const nonce = (made++).toString(16).padStart(24, '0');
  const all = {
    secret: SECRET,
    method: 'POST',
    path: '/raft/peer',
    to,
    time: Date.now(),
    nonce,
    body: BODY,
    ...parts,
  };
  const head = ['request', all.method, all.path, all.to, String(all.time), all.nonce];
  return { 'x-raftbeat-auth': `t=${all.time},n=${all.nonce},s=${hmac(all.secret, head, all.body)}` };
}

function digestOf(header: unknown): string {
  return String(header).split('s=')[1] ?? '';
}

/** Signs the reply to the request that carried `header`. */
function signReply(header: unknown, status: number, body: string, secret: string = SECRET): string {
  return `s=${hmac(secret, ['reply', digestOf(header), status], body)}`;
}

describe('When HttpTransport has a secret', () => {
  test('nodes with the same secret can communicate', async () => {
    const { ip } = await serve({ secret: SECRET });
    expect(await ask(await client({ secret: SECRET }), ip)).toEqual(SNAPSHOT);
  });

  test('a correctly signed request is accepted', async () => {
    const { ip } = await serve({ secret: SECRET });
    expect(await post(ip, 'peer', PEER, sign(ip))).toMatchObject({ status: 200, body: SNAPSHOT });
  });

  test('error replies are signed and reach the caller', async () => {
    const refusal = { code: 'OUT_OF_DATE', message: 'no', term: 9 } as const;
    const { ip } = await serve({ secret: SECRET }, async () => refusal);
    expect(await ask(await client({ secret: SECRET }), ip)).toEqual(refusal);
  });

  test('the error reply to a request of an unknown type is signed', async () => {
    const { ip } = await serve({ secret: SECRET });
    const answer = await ask(await client({ secret: SECRET }), ip, { type: 'gossip' } as never);
    expect(answer).toEqual({ code: 'UNSUPPORTED', message: expect.stringContaining('/raft/gossip') });
    expect((await post(ip, 'gossip', {})).status).toBe(401);
  });

  test.each<[string, (ip: string) => OutgoingHttpHeaders]>([
    ['without a signature', () => ({})],
    ['with an empty signature', () => ({ 'x-raftbeat-auth': '' })],
    [
      'with a truncated signature',
      (ip) => ({ 'x-raftbeat-auth': String(sign(ip)['x-raftbeat-auth']).slice(0, -1) }),
    ],
    ['with text before its signature', (ip) => ({ 'x-raftbeat-auth': `x${sign(ip)['x-raftbeat-auth']}` })],
    ['with text after its signature', (ip) => ({ 'x-raftbeat-auth': `${sign(ip)['x-raftbeat-auth']}x` })],
    ['signed with another secret', (ip) => sign(ip, { secret: 'some other secret' })],
    ['signed for another method', (ip) => sign(ip, { method: 'GET' })],
    ['signed for another path', (ip) => sign(ip, { path: '/raft/leader' })],
    ['signed for another member', (ip) => sign(ip, { to: '127.0.0.1:1' })],
    ['signed for another body', (ip) => sign(ip, { body: '{"type":"peer","id":6}' })],
    [
      'with two signatures',
      (ip) => ({ 'x-raftbeat-auth': [sign(ip), sign(ip)].map((h) => String(h['x-raftbeat-auth'])) }),
    ],
    [
      'whose timestamp was changed after signing',
      (ip) => ({
        'x-raftbeat-auth': String(sign(ip)['x-raftbeat-auth']).replace(/^t=\d+/, `t=${Date.now() + 1_000}`),
      }),
    ],
    [
      'whose nonce was changed after signing',
      (ip) => ({ 'x-raftbeat-auth': String(sign(ip)['x-raftbeat-auth']).replace(/n=0/, 'n=1') }),
    ],
  ])('a request %s is rejected before it reaches the node', async (_, headers) => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({ secret: SECRET }, receive);
    const answer = await post(ip, 'peer', PEER, headers(ip));
    expect(answer).toMatchObject({ status: 401, body: { code: 'UNAUTHORIZED' } });
    expect(answer.headers['x-raftbeat-auth']).toBeUndefined();
    expect(receive).not.toHaveBeenCalled();
  });

  test('the signature is verified before the body is parsed', async () => {
    const { ip } = await serve({ secret: SECRET });
    expect((await post(ip, 'peer', '{')).status).toBe(401);
    expect((await post(ip, 'peer', '{', sign(ip, { body: '{' }))).status).toBe(400);
  });

  test('a replayed request is rejected', async () => {
    const receive = vi.fn(answerPeer);
    const { ip } = await serve({ secret: SECRET }, receive);
    const headers = sign(ip);
    expect((await post(ip, 'peer', PEER, headers)).status).toBe(200);
    expect(await post(ip, 'peer', PEER, headers)).toMatchObject(REJECTED_AS_REPLAY);
    expect(receive).toHaveBeenCalledTimes(1);
  });

  test('a replayed request is rejected even after the cache of seen requests has rotated', async () => {
    const { ip } = await serve({ secret: SECRET, authWindowMs: 1_000 });
    fakeLongUptime();
    const start = Date.now();
    const clock = vi.spyOn(Date, 'now');
    const at = (ms: number, headers: OutgoingHttpHeaders): Promise<Answer> => {
      clock.mockReturnValue(start + ms);
      return post(ip, 'peer', PEER, headers);
    };
    // The first request starts the replay cache's rotation period. After twice `authWindowMs`, the cache
    // starts a new set of seen requests.
    expect((await at(0, sign(ip, { time: start }))).status).toBe(200);
    const futureDated = sign(ip, { time: start + 1_900 });
    expect((await at(900, futureDated)).status).toBe(200);
    for (const ms of [901, 1_001, 1_500, 2_002, 2_500, 2_900]) {
      expect((await at(ms, sign(ip, { time: start + ms }))).status, `a new request at ${ms} ms`).toBe(200);
      expect(await at(ms, futureDated), `the replay at ${ms} ms`).toMatchObject(REJECTED_AS_REPLAY);
    }
  });

  test.each([
    [-1_001, 401],
    [-1_000, 200],
    [1_000, 200],
    [1_001, 401],
  ])('a request whose timestamp is off by %i ms gets status %i (authWindowMs: 1000)', async (ms, status) => {
    const { ip } = await serve({ secret: SECRET, authWindowMs: 1_000 });
    fakeLongUptime();
    const now = Date.now();
    vi.spyOn(Date, 'now').mockReturnValue(now);
    expect((await post(ip, 'peer', PEER, sign(ip, { time: now + ms }))).status).toBe(status);
  });

  test('authWindowMs defaults to 30 s', async () => {
    const { ip } = await serve({ secret: SECRET });
    fakeLongUptime();
    const now = Date.now();
    vi.spyOn(Date, 'now').mockReturnValue(now);
    expect((await post(ip, 'peer', PEER, sign(ip, { time: now - 30_000 }))).status).toBe(200);
    expect((await post(ip, 'peer', PEER, sign(ip, { time: now - 30_001 }))).status).toBe(401);
  });

  test('a request signed before the receiver started is rejected as a possible replay', async () => {
    const { ip } = await serve({ secret: SECRET });
    const now = Date.now();
    vi.spyOn(Date, 'now').mockReturnValue(now);
    const early = sign(ip, { time: now - 20_000 });
    expect(await post(ip, 'peer', PEER, early)).toMatchObject({
      status: 401,
      body: { message: expect.stringContaining('signed before') },
    });
    fakeLongUptime();
    expect((await post(ip, 'peer', PEER, early)).status).toBe(200);
  });

  test('a sender with a skewed clock gets a signed error that states the skew', async () => {
    const { ip } = await serve({ secret: SECRET, authWindowMs: 1_000 });
    const caller = await client({ secret: SECRET });
    const now = Date.now();
    vi.spyOn(Date, 'now')
      .mockReturnValueOnce(now - 60_000)
      .mockReturnValue(now);
    expect(await ask(caller, ip)).toEqual({
      code: 'UNAUTHORIZED',
      message: expect.stringMatching(/clock.* 60000 ms/),
    });
  });

  test('the signature of a reply is bound to its request', async () => {
    const { ip } = await serve({ secret: SECRET });
    const request = sign(ip);
    const answer = await post(ip, 'peer', PEER, request);
    const expected = signReply(request['x-raftbeat-auth'], 200, answer.text);
    expect(answer.headers['x-raftbeat-auth']).toBe(expected);
  });

  test.each<[string, (header: unknown, text: string) => string | undefined]>([
    ['without a signature', () => undefined],
    ['signed with another secret', (header, text) => signReply(header, 200, text, 'some other secret')],
    ['signed for another status', (header, text) => signReply(header, 503, text)],
    ['signed for another request', (_, text) => signReply(sign('b')['x-raftbeat-auth'], 200, text)],
    ['signed for another body', (header) => signReply(header, 200, '{}')],
    ['with the signature of the request', (header) => `s=${digestOf(header)}`],
  ])('a reply %s is rejected', async (_, make) => {
    const ip = await impostor((req, res) => {
      const text = JSON.stringify(SNAPSHOT);
      const signature = make(req.headers['x-raftbeat-auth'], text);
      if (signature !== undefined) res.setHeader('x-raftbeat-auth', signature);
      res.setHeader('content-type', TYPE).end(text);
    });
    expect(await rejection(ask(await client({ secret: SECRET }), ip))).toMatchObject({
      code: 'UNAUTHORIZED',
      ip,
    });
  });

  test('a correctly signed reply from an independent implementation is accepted', async () => {
    const ip = await impostor((req, res) => {
      const text = JSON.stringify(SNAPSHOT);
      res.setHeader('x-raftbeat-auth', signReply(req.headers['x-raftbeat-auth'], 200, text));
      res.setHeader('content-type', TYPE).end(text);
    });
    expect(await ask(await client({ secret: SECRET }), ip)).toEqual(SNAPSHOT);
  });

  test('requests to and from a node without the secret fail', async () => {
    const { ip } = await serve({ secret: SECRET });
    expect(await ask(await client(), ip)).toMatchObject({ code: 'UNAUTHORIZED' });
    const open = await serve();
    const error = await rejection(ask(await client({ secret: SECRET }), open.ip));
    expect(error).toMatchObject({ code: 'UNAUTHORIZED' });
  });

  test('GET endpoints need a signature', async () => {
    const { ip } = await serve({ secret: SECRET });
    expect((await send(ip, '/raft/peer')).status).toBe(401);
  });
});

describe('When HttpTransport has two secrets', () => {
  test('replayed requests are rejected, whichever secret signed them', async () => {
    const { ip } = await serve({ secret: [NEW_SECRET, SECRET] });
    const requests = [sign(ip), sign(ip, { secret: NEW_SECRET })];
    for (const headers of requests) expect((await post(ip, 'peer', PEER, headers)).status).toBe(200);
    for (const headers of requests)
      expect(await post(ip, 'peer', PEER, headers)).toMatchObject(REJECTED_AS_REPLAY);
  });
});

test('the signature of a read covers its method and path, but no recipient', () => {
  const [time, nonce] = [String(Date.now()), '0'.repeat(24)];
  const digest = hmac(SECRET, ['request', 'GET', '/state', '', time, nonce], '');
  const header = `t=${time},n=${nonce},s=${digest}`;
  expect(new HttpAuth(SECRET, 30_000).verify(signableRead('/state'), header)).toMatchObject({ digest });
});
