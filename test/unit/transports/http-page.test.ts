import { once } from 'node:events';
import * as http from 'node:http';
import express from 'express';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { Receive } from '../../../src/runtime/transport.ts';
import type { HttpTransportOptions } from '../../../src/transports/http/http.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import type { RaftMetrics } from '../../../src/wire/metrics-reply.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import {
  answerPeer,
  cleanups,
  client,
  dial,
  listening,
  post,
  received,
  rejection,
  SECRET,
  send,
  serve,
} from '../../support/transports/http.ts';
import { LEADER } from '../../support/virtual/watched.ts';

const TOKEN = 'a token of some length';

const answerMetrics: Receive = async (request) =>
  (request as { readonly type: string }).type === 'metrics' ? LEADER : answerPeer(request, 'test');

interface Viewer {
  readonly response: http.IncomingMessage;
  /** The data received so far. */
  text(): string;
  /** Resolves when `count` events have arrived. */
  events(count: number): Promise<readonly { readonly now: number; readonly metrics: RaftMetrics }[]>;
  readonly ended: Promise<unknown>;
}

/** Subscribes to a node's event stream. */
async function view(ip: string, query = ''): Promise<Viewer> {
  const request = http.get(`http://${ip}/raft/events${query}`, { agent: false });
  cleanups.push(() => request.destroy());
  request.on('error', () => {});
  const [response] = (await once(request, 'response')) as [http.IncomingMessage];
  let text = '';
  response.on('data', (chunk) => {
    text += chunk;
  });
  response.on('error', () => {});
  const parsed = () => [...text.matchAll(/^data: (.*)\n\n/gm)].map(([, data]) => JSON.parse(data as string));
  const events = async (count: number) => {
    await vi.waitUntil(() => parsed().length >= count, PATIENCE_MS);
    return parsed();
  };
  return {
    response,
    text: () => text,
    events,
    ended: new Promise((resolve) => response.once('close', resolve)),
  };
}

describe('The status page', () => {
  slowTest('has headers that forbid external resources, caching and framing', async () => {
    const { ip } = await serve({}, answerMetrics);
    const { status, headers, text } = await send(ip, '/raft/ui');
    expect(status).toBe(200);
    expect(headers).toMatchObject({
      'content-type': 'text/html; charset=utf-8',
      'cache-control': 'no-store',
      'referrer-policy': 'no-referrer',
      'x-content-type-options': 'nosniff',
      'x-frame-options': 'DENY',
    });
    const policy = String(headers['content-security-policy']);
    expect(policy.split('; ').map((rule) => rule.replace(/sha256-[\w+/]{43}=/, 'sha256'))).toEqual([
      "default-src 'none'",
      "script-src 'sha256'",
      "style-src 'sha256'",
      'img-src data:',
      "connect-src 'self'",
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
    ]);
    expect(text).toMatch(/^<!doctype html>/);
    expect(
      text.match(/(src|href)=["'](?!data:)|https?:(?!\/\/www\.w3\.org\/)|url\(|@import|innerHTML/g),
    ).toBeNull();
  });

  test('answers HEAD with 200 and POST with 405', async () => {
    const { ip } = await serve({}, answerMetrics);
    const head = await send(ip, '/raft/ui', { method: 'HEAD' });
    expect([head.status, head.text]).toEqual([200, '']);
    for (const [type, allow] of [
      ['ui', 'GET, HEAD'],
      ['events', 'GET'],
    ] as const) {
      const { status, headers } = await post(ip, type, {});
      expect([status, headers.allow]).toEqual([405, allow]);
    }
  });

  test('is also served by WebSocketTransport', async () => {
    const ip = await freeAddress();
    const transport = new WebSocketTransport();
    cleanups.push(() => transport.stop());
    await transport.start(ip, answerMetrics);
    expect((await send(ip, '/raft/ui')).status).toBe(200);
    const [event] = await (await view(ip)).events(1);
    expect(event?.metrics).toEqual(LEADER);
  });

  test('is served through Express middleware when the URL contains the access token', async () => {
    const transport = await client({ ui: { token: TOKEN } });
    const app = express();
    app.use('/raft', transport.handler);
    const ip = await listening(http.createServer(app));
    expect((await send(ip, `/raft/ui?token=${encodeURIComponent(TOKEN)}`)).status).toBe(200);
    expect((await send(ip, '/raft/ui')).status).toBe(401);
  });
});

describe("The status page's event stream", () => {
  // The stream's timer is the only interval, so tests can advance it in isolation.
  beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }));
  afterEach(() => void vi.useRealTimers());

  slowTest('sends metrics and server time immediately, then every 500 ms', async () => {
    let term = 6;
    const { ip } = await serve({}, async () => ({ ...LEADER, term: term++ }));
    const before = Date.now();
    const viewer = await view(ip);
    expect(viewer.response.headers).toMatchObject({
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
    });
    await viewer.events(1);
    vi.advanceTimersByTime(500);
    await viewer.events(2);
    vi.advanceTimersByTime(500);
    const events = await viewer.events(3);
    expect(events.map(({ metrics }) => metrics)).toEqual([6, 7, 8].map((at) => ({ ...LEADER, term: at })));
    for (const { now } of events) {
      expect(now).toBeGreaterThanOrEqual(before);
      expect(now).toBeLessThanOrEqual(Date.now());
    }
  });

  slowTest(
    'reads the metrics once for all viewers, and stops reading when the last viewer leaves',
    async () => {
      const receive = vi.fn(answerMetrics);
      const { ip } = await serve({}, receive);
      const viewers = [await view(ip), await view(ip)];
      const counts = (await Promise.all(viewers.map((viewer) => viewer.events(1)))).map(
        ({ length }) => length,
      );
      const asked = receive.mock.calls.length;
      vi.advanceTimersByTime(500);
      await Promise.all(viewers.map((viewer, at) => viewer.events((counts[at] ?? 0) + 1)));
      expect(receive.mock.calls.length).toBe(asked + 1);
      viewers[0]?.response.destroy();
      expect(vi.getTimerCount()).toBe(1);
      viewers[1]?.response.destroy();
      await vi.waitUntil(() => vi.getTimerCount() === 0, PATIENCE_MS);
    },
  );

  test("sends keep-alive messages while waiting for the node's metrics", async () => {
    const { ip } = await serve({}, () => new Promise(() => {}));
    const viewer = await view(ip);
    vi.advanceTimersByTime(1_000);
    await expect.poll(() => viewer.text()).toBe(':\n\n:\n\n');
  });

  slowTest('disconnects a viewer that stops reading', async () => {
    const { ip } = await serve({}, async () => ({ ...LEADER, ip: 'x'.repeat(2 ** 21) }));
    const slow = dial(ip).pause();
    slow.write(`GET /raft/events HTTP/1.1\r\nhost: ${ip}\r\n\r\n`);
    await vi.waitUntil(() => vi.getTimerCount() === 1, PATIENCE_MS);
    const isGone = (): boolean => {
      vi.advanceTimersByTime(500);
      return vi.getTimerCount() === 0;
    };
    await vi.waitUntil(isGone, PATIENCE_MS);
    // The stream was cut off, so it lacks the final chunk of a complete response.
    const text = received(slow);
    slow.resume();
    expect((await text).endsWith('\r\n0\r\n\r\n')).toBe(false);
  });

  test('sends the error if reading the metrics fails', async () => {
    const { ip } = await serve({}, () => Promise.reject(new Error('broken')));
    const [event] = await (await view(ip)).events(1);
    expect(event?.metrics).toEqual({ code: 'INTERNAL', message: 'Error: broken' });
  });

  slowTest('allows at most 32 viewers at a time', async () => {
    const { ip } = await serve({}, answerMetrics);
    const viewers = await Promise.all(Array.from({ length: 32 }, () => view(ip)));
    expect(await send(ip, '/raft/events')).toMatchObject({ status: 503, body: { code: 'BUSY' } });
    viewers[0]?.response.destroy();
    await vi.waitUntil(async () => (await view(ip)).response.statusCode === 200, PATIENCE_MS);
  });

  test('ends cleanly when the transport stops', async () => {
    const { ip, transport } = await serve({}, answerMetrics);
    const viewer = await view(ip);
    await viewer.events(1);
    await transport.stop();
    await viewer.ended;
    expect(viewer.response.complete).toBe(true);
  });
});

describe('Access to the status page', () => {
  const CASES: readonly (readonly [string, HttpTransportOptions, number])[] = [
    ['all clients if no secret is set', {}, 200],
    ['no client if a secret is set', { secret: SECRET }, 404],
    ['no client if ui is false', { ui: false }, 404],
    ['no client if a secret is set, even if ui is true', { secret: SECRET, ui: true }, 401],
    ['token holders only, if a token is set', { ui: { token: TOKEN } }, 401],
    ['token holders only, if a token and a secret are set', { secret: SECRET, ui: { token: TOKEN } }, 401],
  ];

  test.each(CASES)('is granted to %s', async (_, options, status) => {
    const { ip } = await serve(options, answerMetrics);
    expect((await send(ip, '/raft/ui')).status).toBe(status);
    if (status === 200) expect((await view(ip)).response.statusCode).toBe(200);
    else expect((await send(ip, '/raft/events')).status).toBe(status);
  });

  test('is denied to a browser without the token, which still gets the page that asks for it', async () => {
    const { ip } = await serve({ ui: { token: TOKEN } }, answerMetrics);
    const browser = { headers: { accept: 'text/html,*/*' } };
    expect(await send(ip, '/raft/ui', browser)).toMatchObject({
      status: 401,
      text: expect.stringMatching(/^<!doctype/),
    });
    expect(await send(ip, '/raft/ui?json', browser)).toMatchObject({
      status: 401,
      body: { code: 'UNAUTHORIZED' },
    });
  });

  const query = (token: string): string => `?token=${encodeURIComponent(token)}`;
  const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });
  const plain = 'a-token-without-blanks';

  test('is granted with the token in the query or as a bearer token', async () => {
    const { ip } = await serve({ secret: SECRET, ui: { token: plain } }, answerMetrics);
    expect((await send(ip, `/raft/ui${query(plain)}`)).status).toBe(200);
    expect((await send(ip, '/raft/ui', bearer(plain))).status).toBe(200);
    expect((await (await view(ip, query(plain))).events(1)).length).toBe(1);
  });

  test.each([
    ['a wrong token', 'a-token-without-blankz'],
    ['a truncated token', plain.slice(1)],
    ['a token with extra characters', `${plain}s`],
    ['the cluster secret instead of the token', SECRET],
    ['an empty token', ''],
  ])('is denied to a client that presents %s', async (_, token) => {
    const { ip } = await serve({ secret: SECRET, ui: { token: plain } }, answerMetrics);
    const answers = [
      await send(ip, `/raft/ui${query(token)}`),
      await send(ip, '/raft/ui', bearer(token)),
      await send(ip, `/raft/events${query(token)}`),
    ];
    for (const { status, headers, body } of answers) {
      expect([status, headers['www-authenticate'], body.code]).toEqual([
        401,
        'Bearer realm="raftbeat"',
        'UNAUTHORIZED',
      ]);
    }
  });

  test.each([1, 'yes', {}, { token: 'short' }, { token: 7 }])(
    'the transport rejects %j as the `ui` option',
    async (ui) => {
      const error = await rejection(serve({ ui } as unknown as HttpTransportOptions));
      expect(error).toMatchObject({ code: 'BAD_OPTION' });
      expect(error.message).toMatch(/^ui\b.*at least 16 characters$/);
    },
  );
});

test('HttpTransport has no separate metrics endpoint', async () => {
  const { ip } = await serve({}, answerMetrics);
  expect((await send(ip, '/raft/metrics')).status).toBe(404);
  expect((await post(ip, 'metrics', { type: 'metrics' })).status).toBe(404);
});
