// These tests mostly wait for the clients' timeouts, so they run concurrently. RabbitMQ's is in its own file.
import { describe, test } from 'vitest';
import { isInstalled } from '../../../support/debian.ts';
import { hasPostgres, startPostgres } from '../../../support/servers/postgres.ts';
import { MOSQUITTO, REDIS, Server } from '../../../support/servers/server.ts';
import { expectToSurviveSilence } from './suite.ts';

describe.concurrent('after a silent connection and an unanswered handshake', async () => {
  test.runIf(await isInstalled('mosquitto'))('the mqtt.js example reconnects', async (context) => {
    const server = await Server.start(MOSQUITTO);
    context.onTestFinished(() => server.end());
    await expectToSurviveSilence('mqtt.ts', `mqtt://${server.address}`, context);
  });

  test.runIf(await isInstalled('redis-server'))('the node-redis example reconnects', async (context) => {
    const server = await Server.start(REDIS);
    context.onTestFinished(() => server.end());
    await expectToSurviveSilence('redis.ts', `redis://${server.address}`, context);
  });

  test.runIf(await hasPostgres())('the pg example reconnects', async (context) => {
    const server = await startPostgres();
    context.onTestFinished(() => server.end());
    await expectToSurviveSilence('postgres.ts', server.url, context);
  });
});
