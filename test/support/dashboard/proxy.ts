import { once } from 'node:events';
import { createServer, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

const PREFIX = '/ops/billing';

/** Serves `listener` on loopback for the duration of the test, and returns its origin. */
export async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/**
 * Starts a round-robin proxy that strips a prefix and rewrites `Host`, and returns its URL with that prefix. The
 * caller may change `origins` later.
 */
export async function startProxy(origins: readonly string[]): Promise<string> {
  let turn = 0;
  const origin = await listen((incoming, outgoing) => {
    const { url = '', method } = incoming;
    if (!url.startsWith(`${PREFIX}/`)) return void outgoing.writeHead(404).end();
    const target = new URL(`${origins[turn++ % origins.length]}${url.slice(PREFIX.length)}`);
    const headers = { ...incoming.headers, host: target.host };
    const forwarded = request(target, { method, headers, agent: false }, (response) => {
      response.on('error', () => outgoing.destroy());
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    forwarded.on('error', () => (outgoing.headersSent ? outgoing.destroy() : outgoing.writeHead(502).end()));
    incoming.pipe(forwarded);
  });
  return `${origin}${PREFIX}`;
}
