import { describe, test } from 'vitest';
import { recipesOf } from '../../../docs/documents.ts';
import { isInstalled } from '../../../support/debian.ts';
import { NATS } from '../../../support/servers/server.ts';
import { BusProgram, CERT, KEY, LEADS, LOGIN, PASSWORD, REFUSED, SECRET, serve, TRUST } from './suite.ts';

const program = new BusProgram(recipesOf('src/docs/transports.md')('new NatsTransport').code);

describe.runIf(await isInstalled('nats-server'))('the NATS program', () => {
  test('starts on the one server of a list that is up', async () => {
    const [up, down] = [await serve(NATS), await serve(NATS)];
    await down.end();
    await program.expectToSay(LEADS, `nats://${up.address},nats://${down.address}`);
    await program.expectToSay(LEADS, `nats://${down.address}, nats://${up.address}`, { NATS_TOKEN: '' });
  });

  test('requires TLS of every server if one URL asks for it', async () => {
    const { address } = await serve(NATS, '--auth', SECRET);
    for (const url of [`tls://${address}`, `nats://${address}, TLS://${address}`])
      await program.expectToFail(/server does not support 'tls'/, url, { NATS_TOKEN: SECRET });
  });

  test('logs in over TLS, also if only the server asks for it', async () => {
    const tls = ['--tls', '--tlscert', CERT, '--tlskey', KEY];
    const { address } = await serve(NATS, ...tls, '--user', 'billing', '--pass', PASSWORD);
    const env = { ...TRUST, NATS_USER: 'billing', NATS_PASSWORD: PASSWORD };
    for (const scheme of ['tls', 'nats']) await program.expectToSay(LEADS, `${scheme}://${address}`, env);
    await program.expectToFail(/Authorization/, `tls://${address}`, { ...env, NATS_PASSWORD: SECRET });
  });

  test('refuses credentials or parameters in a URL, an unknown scheme and an empty list', async () => {
    const { address, port } = await serve(NATS);
    await program.expectToFail(REFUSED, `nats://${LOGIN}@localhost:${port}`);
    for (const url of [
      `nats://billing:${PASSWORD}@${address}`,
      `nats://${address},tls://${SECRET}@${address}`,
      `nats+ssl://${address}`,
      `nats://${SECRET}/${SECRET}@${address}`,
      `nats://${address}?tls=true`,
      '',
    ])
      await program.expectToRefuse(url);
  });
});
