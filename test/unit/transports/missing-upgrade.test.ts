import { createServer, request } from 'node:http';
import express from 'express';
import { expect, test } from 'vitest';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import {
  answerPeer,
  cleanups,
  listening,
  rejection,
  SECRET,
  SNAPSHOT,
  serve,
} from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

const namesUpgrade = {
  code: 'BAD_REPLY',
  message: expect.stringMatching(/Upgrade header.*transport\.upgrade.*WebSocketTransport/),
};

test.each([{}, { secret: SECRET }])('names the upgrade that a proxy drops, with %j', async (options) => {
  const target = await peer(options);
  const proxy = await listening(
    createServer(({ url, headers: { upgrade: _, ...headers } }, res) => {
      request(`http://${target.ip}${url}`, { headers, agent: false }, (reply) =>
        reply.pipe(res.writeHead(reply.statusCode ?? 502, reply.headers)),
      ).end();
    }),
  );
  const { ask } = await peer({ ...options, listen: false, address: () => proxy });
  expect(await rejection(ask(target.ip))).toMatchObject(namesUpgrade);
});

test('names transport.upgrade until it is mounted beside transport.handler', async () => {
  const transport = new WebSocketTransport({ listen: false });
  const server = createServer(express().use(transport.handler));
  const ip = await listening(server);
  cleanups.push(() => transport.stop());
  await transport.start(ip, answerPeer);
  expect(await rejection((await peer()).ask(ip))).toMatchObject(namesUpgrade);
  server.on('upgrade', transport.upgrade);
  expect(await (await peer()).ask(ip)).toEqual(SNAPSHOT);
});

test('names the transport if the peer uses HttpTransport', async () => {
  expect(await rejection((await peer()).ask((await serve()).ip))).toMatchObject(namesUpgrade);
});

test('does not blame the upgrade if the path differs', async () => {
  const { ip } = await serve({ path: '/other' });
  expect((await rejection((await peer()).ask(ip))).message).toMatch(/status 404; check its node id, path/);
});
