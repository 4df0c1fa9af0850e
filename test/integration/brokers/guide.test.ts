// Runs the programs of transports.md and the Sentinel example, from the packed package, in three processes.
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { Redis } from 'ioredis';
import { afterAll, describe, type TestContext, test } from 'vitest';
import { ROOT, recipesOf } from '../../docs/documents.ts';
import { cleanups } from '../../support/cleanups.ts';
import { Run, until } from '../../support/runs.ts';
import { MEDIUMS } from '../../support/servers/brokers.ts';
import { NATS, type Program, REDIS, Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { droppingProxy } from './pubsub/dropping-proxy.ts';
import { installPackages } from './pubsub/fleet.ts';
import {
  allSay,
  type Example,
  expectToRecover,
  expectToStop,
  expectToSurvive,
  expectToSurviveSilence,
  lastTermOf,
  leaderAfter,
  startCluster,
} from './pubsub/suite.ts';

/** The programs' client timeouts are meant for the default election timeout, so the timed tests use it. */
const DEFAULT_TIMING = { RAFTBEAT_TIMEOUT_MS: undefined };
const ELECTION_TIMEOUT_MS = 5_000;

const [directory, remove] = await makeDirectory();
afterAll(remove);

function install(program: Program, client: string, code: string) {
  const project = mkdtempSync(join(directory, program.name));
  installPackages(project, client);
  writeFileSync(join(project, 'main.mjs'), code);
  return {
    ...MEDIUMS.find((medium) => medium.program === program)!,
    example:
      (more: NodeJS.ProcessEnv = {}): Example =>
      (env) =>
        new Run(['main.mjs'], { ...env, ...more }, project),
  };
}

const natsCode = recipesOf('src/docs/transports.md')('new NatsTransport').code;
const redisCode = recipesOf('src/docs/transports.md')('new RedisTransport').code;
const sentinelCode = transformSync(readFileSync(join(ROOT, 'examples/ioredis.ts')), { loader: 'ts' }).code;
const nats = {
  ...install(NATS, '@nats-io/transport-node', natsCode),
  scheme: 'nats',
  prefix: 'billing-raft',
  idle: 0,
};
const redis = { ...install(REDIS, 'ioredis', redisCode), scheme: 'redis', prefix: 'billing', idle: 1 };
const withSentinel = install(REDIS, 'ioredis', sentinelCode);

async function serve(context: TestContext, program: Program, ...more: string[]): Promise<Server> {
  const server = await Server.start({ ...program, args: (port) => [...program.args(port), ...more] });
  context.onTestFinished(() => server.end());
  return server;
}

function adminOf(context: TestContext, server: Server): Redis {
  const admin = new Redis(server.port, '127.0.0.1').on('error', () => {});
  context.onTestFinished(() => admin.disconnect());
  return admin;
}

async function expectLeaderInTime(context: TestContext, term: number, runs: readonly Run[]): Promise<void> {
  const since = performance.now();
  await leaderAfter(term, runs);
  const ms = Math.round(performance.now() - since);
  await context.annotate(`a leader after ${ms} ms`);
  context.expect(ms).toBeLessThan(3 * ELECTION_TIMEOUT_MS);
  await Promise.all(runs.map(expectToStop));
}

describe.each([nats, redis])(
  'the $name program',
  ({ isThere, program, example, scheme, prefix, publishRaw }) => {
    test.runIf(isThere)('survives stray messages and a broker restart', async (context) => {
      const server = await serve(context, program);
      await expectToSurvive(example(), {
        url: `${scheme}://${server.address}`,
        symptoms: { crash: /link to the bus|cut off from the bus/ },
        crash: () => server.end(),
        recover: () => server.restart(),
        publish: (_, text) => publishRaw(server.address, prefix, text),
      });
    });

    test.runIf(isThere)('notices that a proxy has dropped its connections', async () => {
      const server = await Server.start(program);
      cleanups.push(() => server.end());
      await expectToRecover(
        example(),
        await droppingProxy(scheme, server, /link to the bus|cut off from the bus/),
      );
    });
  },
);

// These tests mostly wait for timeouts.
describe.concurrent('there is a leader again after', () => {
  for (const { name, isThere, program, example, scheme, idle } of [nats, redis])
    test.runIf(isThere)(`a silent connection to ${name}, and an unanswered handshake`, async (context) => {
      const server = await serve(context, program);
      await expectToSurviveSilence(example(), `${scheme}://${server.address}`, context, idle);
    });

  test.runIf(nats.isThere)('NATS has refused logins', async (context) => {
    const file = join(directory, 'nats.conf');
    const admit = (token: string) => writeFileSync(file, `authorization { token: "${token}" }`);
    admit('right');
    const server = await serve(context, NATS, '-c', file);
    const example = nats.example({ ...DEFAULT_TIMING, NATS_TOKEN: 'right' });
    const runs = await startCluster(example, () => `nats://${server.address}`, context.onTestFinished);
    admit('wrong');
    server.reload();
    await allSay(runs, /link to the bus/);
    admit('right');
    server.reload();
    await expectLeaderInTime(context, lastTermOf(runs), runs);
  });

  test.runIf(redis.isThere)('Sentinel has replaced a silent primary', async (context) => {
    const primary = await serve(context, REDIS, '--repl-diskless-sync-delay', '0');
    const replica = await serve(
      context,
      REDIS,
      '--dir',
      directory,
      '--replicaof',
      '127.0.0.1',
      `${primary.port}`,
    );
    const admin = adminOf(context, replica);
    const replicaSays = (text: string) =>
      until(
        async () => (await admin.info()).includes(text),
        () => text,
      );
    await replicaSays('master_link_status:up');
    const file = join(directory, 'sentinel.conf');
    const settings = [
      `monitor mymaster 127.0.0.1 ${primary.port} 1`,
      'down-after-milliseconds mymaster 5000',
    ];
    writeFileSync(file, settings.map((line) => `sentinel ${line}\n`).join(''));
    const sentinel = await serve(context, {
      ...REDIS,
      args: (port) => [file, '--sentinel', '--bind', '127.0.0.1', '--port', port],
    });
    const SENTINELS = JSON.stringify([{ host: '127.0.0.1', port: sentinel.port }]);
    const example = withSentinel.example({ ...DEFAULT_TIMING, SENTINELS });
    const runs = await startCluster(example, () => `redis://${primary.address}`, context.onTestFinished);
    primary.stall();
    await replicaSays('role:master');
    await expectLeaderInTime(context, lastTermOf(runs), runs);
  });

  test.runIf(redis.isThere).for([
    { what: 'logins', rule: 'off', symptom: /WRONGPASS/ },
    { what: 'subscriptions', rule: 'resetchannels', symptom: /CUT_OFF/ },
  ])('Redis has refused $what', async ({ rule, symptom }, context) => {
    const server = await serve(context, REDIS);
    const admin = adminOf(context, server);
    const setUser = (rules: string) => admin.call('ACL', 'SETUSER', 'billing', ...rules.split(' '));
    // These are the permissions in the TSDoc of RedisTransport, for a URL without a database number.
    const permit = () => setUser('on >test &billing:* +publish +subscribe +unsubscribe +hello +info');
    await permit();
    const url = `redis://billing:test@${server.address}`;
    const runs = await startCluster(redis.example(), () => url, context.onTestFinished);
    await setUser(rule);
    await admin.call('CLIENT', 'KILL', 'USER', 'billing');
    await allSay(runs, symptom);
    await allSay(runs, /NO_LEADER/);
    const term = lastTermOf(runs);
    await permit();
    await expectLeaderInTime(context, term, runs);
  });
});
