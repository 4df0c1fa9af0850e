import mqtt from 'mqtt';
import { test } from 'vitest';
import { cleanups } from '../../../support/cleanups.js';
import { isInstalled } from '../../../support/debian.js';
import { MOSQUITTO, Server } from '../../../support/servers/server.js';
import { expectToSurvive } from './suite.js';

test.runIf(await isInstalled('mosquitto'))(
  'the mqtt.js example survives stray messages and a broker restart',
  async () => {
    const server = await Server.start(MOSQUITTO);
    cleanups.push(() => server.end());
    const url = `mqtt://${server.address}`;
    await expectToSurvive('mqtt.ts', {
      url,
      crash: () => server.end(),
      recover: () => server.restart(),
      async publish(topic, text) {
        const client = await mqtt.connectAsync(url);
        await client.publishAsync(topic, text, { qos: 1 });
        await client.endAsync();
      },
    });
  },
);
