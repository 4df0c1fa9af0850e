import { networkInterfaces } from 'node:os';
import { HttpTransport } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import {
  answerPeer,
  ask,
  cleanups,
  PEER,
  post,
  rejection,
  SECRET,
  SNAPSHOT,
  serve,
} from '../../support/transports/http.ts';

/** Starts a client with `at` as its address option. */
async function caller(at: (ip: string) => string, options = {}): Promise<HttpTransport> {
  const transport = new HttpTransport({ listen: false, address: at, ...options });
  cleanups.push(() => transport.stop());
  await transport.start('client', answerPeer);
  return transport;
}

test.each([
  ['', {}, 'BAD_REPLY'],
  [' with a secret', { secret: SECRET }, 'UNAUTHORIZED'],
])(
  'a node%s rejects requests meant for another node, so that one vote cannot count twice',
  async (_, options, code) => {
    const asked: unknown[] = [];
    const { ip } = await serve(options, async (request) => {
      asked.push(request);
      return SNAPSHOT;
    });
    const transport = await caller(() => ip, options);
    expect((await rejection(ask(transport, 'another'))).code).toBe(code);
    expect(asked).toEqual([]);
    expect(await ask(transport, ip)).toEqual(SNAPSHOT);
  },
);

test('node ids may contain any Unicode characters', async () => {
  const name = 'Zürich-节点-\ud800';
  const port = Number((await freeAddress()).split(':')[1]);
  const transport = new HttpTransport({
    bind: { host: '127.0.0.1', port },
    address: () => `127.0.0.1:${port}`,
  });
  cleanups.push(() => transport.stop());
  await transport.start(name, answerPeer);
  expect(await ask(transport, name)).toEqual(SNAPSHOT);
});

test('a node accepts a request without a recipient header', async () => {
  const { ip } = await serve();
  expect((await post(ip, 'peer', PEER)).status).toBe(200);
});

test('a server bound to `::` accepts IPv4 connections, and IPv6 connections where available', async () => {
  const { ip } = await serve({ bind: { host: '::' } });
  const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
    all?.some(({ address }) => address === '::1'),
  );
  for (const host of hasIpv6 ? ['127.0.0.1', '[::1]'] : ['127.0.0.1'])
    expect(await ask(await caller(() => ip.replace('127.0.0.1', host)), ip)).toEqual(SNAPSHOT);
});
