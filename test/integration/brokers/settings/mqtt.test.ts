import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'vitest';
import { isInstalled } from '../../../support/debian.ts';
import { MOSQUITTO } from '../../../support/servers/server.ts';
import {
  BusProgram,
  CERT,
  KEY,
  LEADS,
  LOGIN,
  PASSWORD,
  SECRET,
  serve,
  TRUST,
  temporaryDirectory,
} from './suite.ts';

const program = BusProgram.ofExample('pubsub/mqtt.ts');

describe.runIf(await isInstalled('mosquitto'))('the mqtt.js example', () => {
  test('logs in over TLS, and does not print a wrong password', async () => {
    const config = join(await temporaryDirectory(), 'mosquitto.conf');
    execFileSync('mosquitto_passwd', ['-b', '-c', `${config}.users`, 'billing', PASSWORD]);
    const { address } = await serve({
      ...MOSQUITTO,
      args(port) {
        const settings = [
          // Under root, Mosquitto would switch to a user who cannot read these files.
          `user ${userInfo().username}`,
          `password_file ${config}.users`,
          `listener ${port} 127.0.0.1`,
          `certfile ${CERT}`,
          `keyfile ${KEY}`,
        ];
        writeFileSync(config, `${settings.join('\n')}\n`);
        return ['-c', config];
      },
    });
    await program.expectToSay(LEADS, `mqtts://${LOGIN}@${address}`, TRUST);
    await program.expectToFail(/Not authorized/, `mqtts://billing:${SECRET}@${address}`, TRUST);
  });

  test.each(['mqtts', 'ssl', 'tls', 'wss'])('insists on TLS for %s://', async (scheme) => {
    await program.expectToInsistOnTls(scheme, (await serve(MOSQUITTO)).address);
  });

  test('takes a client id from the URL', async () => {
    await program.expectToSay(LEADS, `tcp://${(await serve(MOSQUITTO)).address}?clientId=a`);
  });

  test('refuses a URL that its client would misread', async () => {
    const { address } = await serve(MOSQUITTO);
    await program.expectToRefuseMistakes('mqtt', address);
  });
});
