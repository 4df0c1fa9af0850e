import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import * as http2 from 'node:http2';
import { text } from 'node:stream/consumers';
import { createAdaptorServer } from '@hono/node-server';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { Hono } from 'hono';
import Koa from 'koa';
import { RaftNode } from 'raftbeat';
import { type Dashboard, dashboard } from 'raftbeat/dashboard';
import { HttpTransport } from 'raftbeat/http';
import { schedule } from 'raftbeat/schedule';
import { describe, expect, test, vi } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { freeAddress } from '../../support/ports.ts';
import { answerPeer, ask, client, rejection, SNAPSHOT } from '../../support/transports/http.ts';

async function listen(target: Server | RequestListener): Promise<string> {
  const server = typeof target === 'function' ? createServer(target) : target;
  const ip = await freeAddress();
  await once(server.listen(Number(ip.split(':')[1]), '127.0.0.1'), 'listening');
  cleanups.push(() => server.close().closeAllConnections());
  return ip;
}

/** Starts the transport, and returns the mock that receives its warnings. */
async function start(transport: HttpTransport, ip: string) {
  const warn = vi.fn();
  await transport.start(ip, answerPeer, undefined, warn);
  cleanups.push(() => transport.stop());
  return warn;
}

async function startDashboard() {
  const [job, warn] = [vi.fn(), vi.fn()];
  const raft = new RaftNode({ ip: 'a', registry: true }).on('warning', warn);
  cleanups.push(() => raft.stop());
  await raft.elect();
  void schedule(raft, { name: 'report', cron: '0 3 29 2 *' }, job);
  const authorize = () => new Promise<boolean>((resolve) => setImmediate(resolve, true));
  return { job, warn, jobs: dashboard(raft, { authorize, controls: true }) };
}

/** Runs the line of code that a page of the manual gives after `label`. */
function runLine(page: string, label: string, scope: { app: Koa | Hono; handler?: Dashboard }) {
  const [, rest = ''] = readDocument(`src/docs/${page}`).text.split(label);
  const all = { ...scope, createServer, createAdaptorServer };
  return new Function(...Object.keys(all), `return ${rest.split('`')[1]}`)(...Object.values(all));
}

describe.each([
  ['Koa', () => new Koa()],
  ['Hono', () => new Hono()],
])("with the manual's code for %s,", (name, createApp) => {
  const serverOf = (app: Koa | Hono): Server => {
    // Hono's adapter replaces these globals.
    const { Request, Response } = globalThis;
    cleanups.push(() =>
      Object.defineProperties(globalThis, { Request: { value: Request }, Response: { value: Response } }),
    );
    return runLine('transports.md', `| ${name} |`, { app });
  };

  test('the dashboard serves its data and actions', async () => {
    const { jobs, job } = await startDashboard();
    const app = createApp();
    runLine('dashboard.md', `| ${name} |`, { app, handler: jobs });
    const url = `http://${await listen(serverOf(app))}/jobs`;
    expect(await (await fetch(`${url}?json`)).text()).toContain('"report"');
    expect(await (await fetch(`${url}/?json`)).text()).toContain('"report"');
    const action = await fetch(`${url}?action=runNow&schedule=report`, {
      method: 'POST',
      headers: { 'x-raftbeat': '1' },
    });
    expect(action.status).toBe(200);
    await expect.poll(() => job).toHaveBeenCalledOnce();
    expect((await fetch(`${url}-other`)).status).toBe(404);
  });

  test("the transport shares the application's port", async () => {
    const server = serverOf(createApp());
    const ip = await listen(server);
    expect(await start(new HttpTransport({ server }), ip)).not.toHaveBeenCalled();
    expect(await ask(await client(), ip)).toEqual(SNAPSHOT);
  });
});

// The types of Koa 4 say that `ctx.req` can be an HTTP/2 request, so the handler must accept one.
test('the dashboard serves Koa over HTTP/2', async () => {
  const { jobs } = await startDashboard();
  const server = http2.createServer(new Koa().use((ctx) => jobs(ctx.req, ctx.res)).callback());
  const ip = await freeAddress();
  await once(server.listen(Number(ip.split(':')[1]), '127.0.0.1'), 'listening');
  const session = http2.connect(`http://${ip}`);
  cleanups.push(() => session.close(() => server.close()));
  expect(await text(session.request({ ':path': '/jobs?json' }))).toContain('"report"');
});

test('the dashboard names the remedy if Koa does not wait for it', async () => {
  const { jobs, warn } = await startDashboard();
  const ip = await listen(new Koa().use((ctx) => void jobs(ctx.req, ctx.res)).callback());
  for (const _ of [1, 2, 3]) await fetch(`http://${ip}/jobs?json`);
  expect(warn).toHaveBeenCalledExactlyOnceWith({
    code: 'SUSPICIOUS_VALUE',
    message: expect.stringContaining('In Koa'),
  });
});

test.each(['/raft/peer', '/'])(
  'as Koa middleware, transport.handler names the remedy at %s',
  async (path) => {
    const transport = new HttpTransport({ listen: false });
    const onError = vi.fn();
    const ip = await listen(
      new Koa()
        .use(transport.handler as never)
        .on('error', onError)
        .callback(),
    );
    await start(transport, ip);
    expect((await fetch(`http://${ip}${path}`)).status).toBe(500);
    expect(onError.mock.lastCall?.[0]).toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringMatching(/Koa.*server option/),
    });
  },
);

test.each([
  ['Express', express()],
  ['Koa', new Koa()],
])('rejects an application of %s that is passed as server', (_, app) => {
  expect(() => new HttpTransport({ server: app as never })).toThrow(/^server: .*app\.listen/);
});

test.each<[string, express.RequestHandler]>([
  ['429, probably from a rate limiter', rateLimit({ limit: 0, validate: false })],
  ['401, probably from a sign-in check', (_req, res) => res.status(401).json({})],
  ['302, probably from a sign-in check', (_req, res) => res.redirect('/login')],
  ['not a raftbeat node: status 404', (_req, res) => res.sendStatus(404)],
])('middleware in front of transport.handler is reported as "%s"', async (text, middleware) => {
  const ip = await listen(express().use(middleware));
  expect(await rejection(ask(await client(), ip))).toMatchObject({
    code: 'BAD_REPLY',
    message: expect.stringContaining(text),
  });
});
