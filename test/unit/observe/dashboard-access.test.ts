import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import express from 'express';
import { RaftNode } from 'raftbeat';
import { type DashboardOptions, dashboard } from 'raftbeat/dashboard';
import { afterEach, describe, expect, expectTypeOf, test, vi } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { dial, listening, send } from '../../support/transports/http.ts';

const TOKEN = 'c2VjcmV0+dG9rZW4/Zm9y=';
const BEARER = { authorization: `Bearer ${TOKEN}` };
const ACTION = '?action=pause&schedule=report';
/** The node is not running, so an action that passes every check gets this status. */
const REACHED_NODE = 503;

forbidUnhandledRejections();
afterEach(() => void vi.useRealTimers());

function stoppedNode() {
  const node = new RaftNode({ ip: 'a' });
  const warnings: unknown[] = [];
  node.on('warning', (warning) => void warnings.push(warning));
  return { node, warnings };
}

describe.each(['node:http', 'Fetch'])('through %s,', (style) => {
  async function mount(options: DashboardOptions<unknown>) {
    const { node, warnings } = stoppedNode();
    const jobs = dashboard(node, options);
    const origin = style === 'Fetch' ? 'app' : await listening(createServer(jobs));
    const ask = async (query: string, headers: Record<string, string> = {}, method = 'GET') => {
      const request = new Request(`http://${origin}/any/path${query}`, { method, headers });
      if (style === 'node:http') return send(origin, `/any/path${query}`, { method, headers });
      const response = await jobs.fetch(request);
      return {
        status: response.status,
        headers: Object.fromEntries(response.headers),
        text: await response.text(),
      };
    };
    const post = (headers: Record<string, string>, query = ACTION) => ask(query, headers, 'POST');
    return { ask, post, warnings };
  }

  test('the page needs no token, but its data does', async () => {
    const { ask } = await mount({ token: TOKEN });
    expect(await ask('')).toMatchObject({
      status: 200,
      headers: {
        'content-security-policy': expect.stringContaining("default-src 'none'"),
        'x-frame-options': 'DENY',
      },
      text: expect.stringMatching(/^<!doctype html>/),
    });
    expect(await ask('', {}, 'HEAD')).toMatchObject({ status: 200, text: '' });
    for (const authorization of ['', 'Bearer wrong', `Basic ${TOKEN}`, `Bearer ${TOKEN}x`])
      expect(await ask('?json', { authorization })).toMatchObject({
        status: 401,
        headers: { 'www-authenticate': 'Bearer realm="raftbeat"' },
      });
    const data = await ask('?json', BEARER);
    expect(data.headers).toMatchObject({ 'cache-control': 'no-store', 'content-type': 'application/json' });
    expect(data.headers['www-authenticate']).toBeUndefined();
    expect(JSON.parse(data.text)).toMatchObject({ instance: 'a', controls: false, errors: true });
  });

  test("a token's trailing newline is ignored", async () => {
    const { ask } = await mount({ token: `${TOKEN}\r\n` });
    expect((await ask('?json', BEARER)).status).toBe(200);
  });

  test('?token= works, even unencoded, but only while controls are off', async () => {
    expect((await (await mount({ token: TOKEN })).ask(`?json&token=${TOKEN}`)).status).toBe(200);
    const { ask, post } = await mount({ token: TOKEN, controls: true });
    const query = `token=${encodeURIComponent(TOKEN)}`;
    expect(await ask(`?json&${query}`)).toMatchObject({
      status: 401,
      text: expect.stringContaining('not accepted'),
    });
    expect((await post({ 'x-raftbeat': '1' }, `${ACTION}&${query}`)).status).toBe(401);
  });

  test('actions are off by default', async () => {
    const { post } = await mount({ token: TOKEN });
    expect(await post({ ...BEARER, 'x-raftbeat': '1' })).toMatchObject({
      status: 403,
      text: expect.stringContaining('controls: true'),
    });
  });

  test.each<[Record<string, string>, number]>([
    [{ 'x-raftbeat': '1' }, REACHED_NODE],
    [{ 'x-raftbeat': '1', 'sec-fetch-site': 'same-origin', origin: 'https://public.example' }, REACHED_NODE],
    [{}, 403],
    [{ 'x-raftbeat': '0' }, 403],
    [{ 'x-raftbeat': '1', 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'x-raftbeat': '1', 'sec-fetch-site': 'same-site' }, 403],
    [{ 'x-raftbeat': '1', 'sec-fetch-site': 'none', 'sec-fetch-mode': 'navigate' }, 403],
  ])('an action with the headers %j gets status %d', async (headers, status) => {
    const { post } = await mount({ token: TOKEN, controls: true });
    expect((await post({ ...BEARER, ...headers })).status).toBe(status);
  });

  test('another site can link to the page and its data, but its scripts cannot read the data', async () => {
    const { ask } = await mount({ authorize: () => true });
    const from = (mode: string) => ({ 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': mode });
    expect((await ask('?json', from('cors'))).status).toBe(403);
    for (const query of ['', '?json']) expect((await ask(query, from('navigate'))).status).toBe(200);
  });

  test.each(['GET', 'PUT', 'OPTIONS'])('an action sent with %s gets status 405', async (method) => {
    const { ask } = await mount({ token: TOKEN, controls: true });
    expect(await ask(ACTION, { ...BEARER, 'x-raftbeat': '1' }, method)).toMatchObject({
      status: 405,
      headers: { allow: 'GET, HEAD, POST' },
    });
  });

  test('authorize decides about viewing and controlling separately', async () => {
    const { ask, post } = await mount({ authorize: async (_, access) => access === 'view', controls: true });
    expect([(await ask('?json')).status, (await post({ 'x-raftbeat': '1' })).status]).toEqual([200, 403]);
  });

  test.each([false, undefined, 1, 'true', {}])(
    'a result of %j from authorize denies the request',
    async (result) => {
      const { ask, warnings } = await mount({ authorize: () => result as boolean });
      expect([(await ask('?json')).status, warnings]).toEqual([403, []]);
    },
  );

  test('with a token and authorize, a request must pass both', async () => {
    const authorize = vi.fn().mockReturnValueOnce(false).mockReturnValue(true);
    const { ask } = await mount({ token: TOKEN, authorize });
    const answers = [await ask('?json', BEARER), await ask('?json'), await ask('?json', BEARER)];
    expect(answers.map(({ status }) => status)).toEqual([403, 401, 200]);
  });

  test.each([
    ['throws', () => JSON.parse('hunter2')],
    ['rejects', () => Promise.reject(new Error('hunter2'))],
  ])('if authorize %s, the request is denied and only the warning has the error', async (_, authorize) => {
    const { ask, warnings } = await mount({ authorize });
    expect(await ask('?json')).toMatchObject({ status: 403, text: expect.not.stringContaining('hunter2') });
    expect(warnings).toEqual([{ code: 'AUTHORIZE_FAILED', message: expect.stringContaining('hunter2') }]);
  });
});

test('a request is denied if authorize has not settled after 10 s', async () => {
  vi.useFakeTimers();
  const { node, warnings } = stoppedNode();
  const authorize = vi
    .fn()
    .mockReturnValueOnce(true)
    .mockReturnValue(new Promise(() => {}));
  const ask = () => dashboard(node, { authorize }).fetch(new Request('http://app/?json'));
  expect([(await ask()).status, vi.getTimerCount()]).toEqual([200, 0]);
  const answer = ask();
  await vi.advanceTimersByTimeAsync(10_000);
  expect((await answer).status).toBe(403);
  expect(warnings).toMatchObject([{ message: expect.stringContaining('no result within 10000 ms') }]);
});

test("authorize receives the framework's own request, with the type that it declares", async () => {
  const { node } = stoppedNode();
  const app = express();
  app.use(
    '/jobs',
    dashboard(node, { authorize: (request: express.Request) => request.query['user'] === 'ann' }),
  );
  const ip = await listening(createServer(app));
  expect((await send(ip, '/jobs?json&user=ann')).status).toBe(200);
  expect((await send(ip, '/jobs/?json&user=bob')).status).toBe(403);

  const original = new Request('http://app/?json');
  const { fetch } = dashboard(node, { authorize: (request: Request) => request === original });
  expect((await fetch(original)).status).toBe(200);

  dashboard(node, { authorize: (request) => expectTypeOf(request).toEqualTypeOf<IncomingMessage>() });
});

test.each(['the client disconnects', 'other code answers'])(
  'the server survives if %s during authorize',
  async (event) => {
    const { node } = stoppedNode();
    let allow = (_: boolean): void => {};
    const pending = new Promise<boolean>((resolve) => {
      allow = resolve;
    });
    const server = createServer(dashboard(node, { authorize: () => pending }));
    const ip = await listening(server);
    const client = dial(ip);
    client.write('GET /?json HTTP/1.1\r\nhost: app\r\n\r\n');
    const [, response] = await once(server, 'request');
    const writeHead = vi.spyOn(
      event === 'other code answers' ? response.writeHead(504) : response,
      'writeHead',
    );
    if (event === 'the client disconnects') await Promise.all([once(response, 'close'), client.destroy()]);
    allow(true);
    expect((await send(ip, '/?json')).status).toBe(200);
    expect(writeHead).not.toHaveBeenCalled();
  },
);

test('the handler explains what to do if it is not given a node:http response', () => {
  const jobs = dashboard(stoppedNode().node, { token: TOKEN }) as (...args: unknown[]) => void;
  expect(() => jobs(new Request('http://app/'))).toThrow(
    /^response: .*reply\.hijack\(\)\.raw.*\.fetch\(request\)/,
  );
});

test.each([
  [undefined, /^options: expected an object/],
  [null, /^options: expected an object/],
  [{ controls: true }, /requires token or authorize.*environment variable/],
  [{ token: undefined }, /requires token or authorize/],
  [{ token: '', authorize: () => true }, /^token: /],
  [{ token: `${'x'.repeat(15)}\n` }, /^token: .*at least 16/],
  [{ token: 'ключ'.repeat(5) }, /^token: .*ASCII[^к]*$/],
  [{ token: `${TOKEN}\n${TOKEN}` }, /^token: /],
  [{ token: 1e17 }, /^token: /],
  [{ authorize: true }, /^authorize: /],
  [{ token: TOKEN, authorise: () => false }, /did you mean "authorize"/],
  [{ token: 'x'.repeat(16), controls: 'false' }, /^controls: /],
])('dashboard() rejects the options %j', (options, message) => {
  expect(() => dashboard(stoppedNode().node, options as DashboardOptions)).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(message) }),
  );
});

test.each([undefined, {}])('dashboard() rejects %j as the elector', (raft) => {
  expect(() => dashboard(raft as RaftNode, { token: TOKEN })).toThrow(/^raft: expected a RaftNode/);
});
