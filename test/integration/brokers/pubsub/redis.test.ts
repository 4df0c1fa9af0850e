import { connect, createServer, type Socket } from 'node:net';
import { createClient } from 'redis';
import { test } from 'vitest';
import { cleanups } from '../../../support/cleanups.js';
import { isInstalled } from '../../../support/debian.js';
import { REDIS, Server } from '../../../support/servers/server.js';
import { listening } from '../../../support/transports/http.js';
import { expectToRecover, expectToSurvive } from './suite.js';

test.runIf(await isInstalled('redis-server'))(
  'the node-redis example survives stray messages and a broker restart',
  async () => {
    const server = await Server.start(REDIS);
    cleanups.push(() => server.end());
    const url = `redis://${server.address}`;
    await expectToSurvive('redis.ts', {
      url,
      crash: () => server.end(),
      recover: () => server.restart(),
      async publish(topic, text) {
        const client = await createClient({ url }).connect();
        await client.publish(topic, text);
        await client.close();
      },
    });
  },
);

test.runIf(await isInstalled('redis-server'))(
  'the node-redis example notices that a proxy has dropped its connections',
  async () => {
    const server = await Server.start(REDIS);
    cleanups.push(() => server.end());
    const upstreams: Socket[] = [];
    let isDown = false;
    // Like a NAT gateway, this proxy resets a dropped connection only when the client writes to it.
    const proxy = createServer((client) => {
      if (isDown) return void client.destroy();
      const upstream = connect(server.port, '127.0.0.1').on('error', () => {});
      upstreams.push(upstream);
      upstream.pipe(client, { end: false });
      client.on('data', (data) => (upstream.writable ? upstream.write(data) : client.resetAndDestroy()));
      client.on('error', () => {}).on('close', () => upstream.destroy());
    });
    await expectToRecover('redis.ts', {
      url: `redis://${await listening(proxy)}`,
      symptom: /could not publish a message/,
      begin() {
        isDown = true;
        for (const upstream of upstreams) upstream.end();
      },
      end() {
        isDown = false;
      },
    });
  },
);
