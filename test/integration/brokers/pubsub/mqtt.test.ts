import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import mqtt from 'mqtt';
import { test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { isInstalled } from '../../../support/debian.ts';
import { MOSQUITTO, Server } from '../../../support/servers/server.ts';
import { makeDirectory } from '../../../support/temp-directory.ts';
import { expectToRecover, expectToSurvive } from './suite.ts';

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

test.runIf(await isInstalled('mosquitto'))(
  'the mqtt.js example reconnects after a refused login',
  async () => {
    const [directory, remove] = await makeDirectory();
    const config = join(directory, 'mosquitto.conf');
    let allowsLogin = true;
    const server = await Server.start({
      ...MOSQUITTO,
      args(port) {
        writeFileSync(config, `listener ${port} 127.0.0.1\nallow_anonymous ${allowsLogin}\n`);
        return ['-c', config];
      },
    });
    cleanups.push(remove, () => server.end());
    await expectToRecover('mqtt.ts', {
      url: `mqtt://${server.address}`,
      symptom: /Not authorized/,
      begin() {
        allowsLogin = false;
        return server.restart();
      },
      end() {
        allowsLogin = true;
        return server.restart();
      },
    });
  },
);
