import dns from 'node:dns';
import { once } from 'node:events';
import * as https from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { connect, createServer, type Socket } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import type { Transport } from '../../../src/runtime/transport.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import {
  answerPeer,
  ask,
  cleanups,
  client,
  listening,
  member,
  PEER,
  pem,
  rejection,
  SNAPSHOT,
  serve,
} from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

/** Delays DNS lookups until the test releases them. */
function slowLookups() {
  const { lookup } = dns.promises;
  const answers: (() => void)[] = [];
  const asked = vi.fn(async (...all: Parameters<typeof lookup>) => {
    await new Promise<void>((resolve) => answers.push(resolve));
    return lookup(...all);
  });
  const install = (it: unknown): void => {
    dns.promises.lookup = it as typeof lookup;
    syncBuiltinESMExports();
  };
  // A slow lookup falls back to a direct query, which must not leave this process.
  for (const method of ['resolve4', 'resolve6'] as const)
    vi.spyOn(dns.promises.Resolver.prototype, method).mockRejectedValue(new Error('no DNS server'));
  install(asked);
  cleanups.push(() => install(lookup));
  const answer = (): void => {
    for (const resolve of answers.splice(0)) resolve();
  };
  return { asked, answer };
}

/** Sends a request and aborts it when `begun` resolves. */
async function givenUp(transport: Transport, to: string, begun: () => Promise<unknown>): Promise<void> {
  const abort = new AbortController();
  const asked = rejection(transport.request(to, PEER, { signal: abort.signal }));
  await begun();
  abort.abort();
  expect((await asked).code).toBe('ABORTED');
}

const byName = { address: (ip: string) => ip.replace('127.0.0.1', 'localhost') };

describe.each([
  ['http', async () => ({ to: (await serve()).ip, from: await client(byName) })],
  ['websocket', async () => ({ to: (await peer()).ip, from: (await peer(byName)).transport })],
])('Over %s', (_, start) => {
  test('requests to a host share one DNS lookup, even if some of the requests are aborted', async () => {
    const { asked, answer } = slowLookups();
    const { to, from } = await start();
    for (let request = 0; request < 20; request++)
      await givenUp(from, to, () => vi.waitFor(() => expect(asked).toHaveBeenCalled(), PATIENCE_MS));
    const last = ask(from, to);
    answer();
    expect(await last).toEqual(SNAPSHOT);
    expect(asked).toHaveBeenCalledTimes(1);
  });
});

test('many concurrent connection attempts cause no max-listeners warning', async () => {
  const warned = vi.fn();
  process.on('warning', warned);
  cleanups.push(() => process.off('warning', warned));
  const { ip } = await serve();
  const from = await client();
  await Promise.all(Array.from({ length: 12 }, () => ask(from, ip)));
  expect(warned).not.toHaveBeenCalled();
});

test('when a request is aborted while connecting, the next request reuses the connection attempt', async () => {
  const server = https.createServer(member());
  const [, port] = (await listening(server)).split(':');
  const waiting: Socket[] = [];
  const front = createServer({ pauseOnConnect: true }, (near) => waiting.push(near));
  const to = await listening(front);
  await serve({ server }, answerPeer, to);
  const from = await client({ tls: { ca: pem('ca.crt') } });
  await givenUp(from, to, () => once(front, 'connection'));
  const [near] = waiting as [Socket];
  const far = connect(Number(port), '127.0.0.1');
  near.pipe(far).pipe(near);
  expect(await ask(from, to)).toEqual(SNAPSHOT);
  expect(waiting).toHaveLength(1);
});
