import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ROOT, recipesOf } from '../../../docs/documents.ts';
import { isInstalled } from '../../../support/debian.ts';
import { type Program, REDIS } from '../../../support/servers/server.ts';
import {
  BusProgram,
  CA,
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

const hasRedis = await isInstalled('redis-server');
const guide = new BusProgram(recipesOf('src/docs/transports.md')('new RedisTransport').code);
const ioredis = BusProgram.ofExample('ioredis.ts');
const nodeRedis = BusProgram.ofExample('pubsub/redis.ts');
const programs = Object.entries({ guide, ioredis, nodeRedis });

const onlyUser = (...rules: string[]) => [
  ...['--user', 'default', 'off'],
  ...['--user', 'billing', 'on', `>${PASSWORD}`, ...rules],
];
const USER = onlyUser('&*', '+@all');

const onlyTls = ({ name, args }: Program): Program => ({
  name,
  args: (port) => [
    ...args('0'),
    ...['--tls-port', port, '--tls-auth-clients', 'no', '--tls-replication', 'yes'],
    ...['--tls-cert-file', CERT, '--tls-key-file', KEY, '--tls-ca-cert-file', CA],
  ],
});

describe.runIf(hasRedis).each(programs)('the %s example', (_, program) => {
  test('logs in over TLS', async () => {
    const { address } = await serve(onlyTls(REDIS), ...USER);
    await program.expectToSay(LEADS, `rediss://${LOGIN}@${address}/2`, { ...TRUST, SENTINELS: '' });
  });

  test('takes a query with other parameters', async () => {
    const [plain, secure] = [await serve(REDIS), await serve(onlyTls(REDIS))];
    await program.expectToSay(LEADS, `redis://${plain.address}?family=0`);
    await program.expectToSay(LEADS, `rediss://${secure.address}/0?ssl_cert_reqs=required`, TRUST);
  });

  test('insists on TLS, however the scheme is typed', async () => {
    await program.expectToInsistOnTls(' REDISS', (await serve(REDIS)).address);
  });

  test('refuses a URL that its client would misread', async () => {
    const { address } = await serve(REDIS);
    await program.expectToRefuseMistakes('redis', address);
    await program.expectToRefuse(`valkeys://${LOGIN}@${address}`);
    // ioredis would turn TLS off for this one.
    await program.expectToRefuse(`rediss://${LOGIN}@${address}?tls=`);
  });
});

test.runIf(hasRedis)('no example prints a wrong password', async () => {
  const url = `redis://billing:${SECRET}@${(await serve(REDIS, ...USER)).address}`;
  for (const program of [guide, ioredis])
    await program.expectToFail(/did not confirm the subscription: WRONGPASS/, url);
  // node-redis keeps trying, so wait until it has printed one whole error.
  await nodeRedis.expectToSay(/WRONGPASS.*WRONGPASS/s, url);
});

test.runIf(hasRedis)('the ACL in the TSDoc of RedisTransport allows a database number', async () => {
  const [, rules = ''] = /`(&billing.*?)`/.exec(
    readFileSync(join(ROOT, 'src/transports/redis/redis.ts'), 'utf8'),
  )!;
  const { address } = await serve(REDIS, ...onlyUser(...rules.split(' ')));
  expect(await ioredis.expectToSay(LEADS, `redis://${LOGIN}@${address}/2?family=0`)).not.toContain('NOPERM');
});

describe.runIf(hasRedis)('under Sentinel, the ioredis example', () => {
  async function startSentinel(wrap: (program: Program) => Program, ...more: string[]) {
    const primary = await serve(wrap(REDIS), ...USER);
    const file = join(await temporaryDirectory(), 'sentinel.conf');
    writeFileSync(file, `sentinel monitor mymaster 127.0.0.1 ${primary.port} 1\n`);
    const args = (port: string) => [file, '--sentinel', '--bind', '127.0.0.1', '--port', port];
    const { port } = await serve(wrap({ ...REDIS, args }), ...more);
    return {
      url: `rediss://${LOGIN}@${primary.address}`,
      SENTINELS: JSON.stringify([{ host: '127.0.0.1', port }]),
    };
  }

  test('logs in to the Sentinel and the primary over TLS', async () => {
    const { url, SENTINELS } = await startSentinel(
      onlyTls,
      '--requirepass',
      SECRET,
      '--user',
      'watcher',
      'on',
      `>${PASSWORD}`,
      '+@all',
    );
    const env = { ...TRUST, SENTINELS, SENTINEL_PASSWORD: PASSWORD };
    await ioredis.expectToSay(LEADS, url, { ...env, SENTINEL_PASSWORD: SECRET });
    await ioredis.expectToSay(LEADS, url, { ...env, SENTINEL_USERNAME: 'watcher' });
    await ioredis.expectToSay(/WRONGPASS/, url, env);
  });

  test('does not use servers without TLS for rediss://', async () => {
    const { url, SENTINELS } = await startSentinel((program) => program);
    await ioredis.expectToSay(/sentinels are unreachable|did not confirm the subscription/, url, {
      SENTINELS,
    });
  });
});
