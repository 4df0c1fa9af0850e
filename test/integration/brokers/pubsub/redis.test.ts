import { createClient } from 'redis';
import { test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { isInstalled } from '../../../support/debian.ts';
import { REDIS, Server } from '../../../support/servers/server.ts';
import { droppingProxy } from './dropping-proxy.ts';
import { expectToRecover, expectToSurvive } from './suite.ts';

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
    await expectToRecover('redis.ts', await droppingProxy('redis', server, /could not publish a message/));
  },
);
