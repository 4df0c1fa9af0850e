import { createServer, type Server } from 'node:http';
import { MemoryStore } from 'raftbeat';
import { type EnvOptions, fromEnv, secretsFromEnv } from 'raftbeat/env';
import { HttpTransport } from 'raftbeat/http';
import { WebSocketTransport } from 'raftbeat/websocket';
import { describe, expect, test, vi } from 'vitest';
import { SECRET_VARIABLES } from '../../../src/env/parse.ts';
import { readSettings } from '../../../src/env/settings.ts';
import { cleanups } from '../../support/cleanups.ts';
import { BusEndpoint, SECRET } from '../../support/transports/bus.ts';
import { FAKE_BROKERS } from '../../support/transports/fake-brokers.ts';
import { Topic } from '../../support/transports/topic.ts';

const warningsOf = (env: Record<string, string>, options = {}) =>
  readSettings(env, { ip: 'a', members: ['a'], transport: new Topic().transport(options) }).warnings;

test.each(SECRET_VARIABLES)('fromEnv warns if %s is set and the bus has no secret', (name) => {
  expect(warningsOf({ [name]: 'invalid' })).toEqual([
    { code: 'NO_AUTHENTICATION', message: expect.stringContaining(`${name} is set`) },
  ]);
  expect(warningsOf({ [name]: 'invalid' }, { secret: SECRET })).toEqual([]);
  expect(warningsOf({ [name]: '' })).toEqual([]);
});

test('secretsFromEnv returns a validated list, or undefined', () => {
  cleanups.push(() => vi.unstubAllEnvs());
  for (const name of SECRET_VARIABLES) vi.stubEnv(name, '');
  expect(secretsFromEnv()).toBeUndefined();
  vi.stubEnv('RAFTBEAT_SECRET', `${SECRET}\n`);
  expect(secretsFromEnv()).toEqual([SECRET]);
  vi.stubEnv('RAFTBEAT_SECRETS', '["short"]');
  expect(secretsFromEnv).toThrow('RAFTBEAT_SECRETS[0]: expected');
});

describe.each(FAKE_BROKERS)('$name', ({ transportOn }) => {
  const warningsWith = async (secret: readonly string[] | undefined) =>
    (await new BusEndpoint(transportOn(new Topic(), { secret })).start('a')).warnings;

  test.each<[Record<string, string>, string[]]>([
    [{ RAFTBEAT_SECRET: SECRET }, []],
    [{ RAFTBEAT_SECRET: `\${BILLING_CLUSTER_SECRET}` }, ['SUSPICIOUS_VALUE']],
    [{ RAFTBEAT_SECRETS: `["${SECRET} "]`, RAFTBEAT_SECRET: SECRET }, ['UNKNOWN_OPTION', 'SUSPICIOUS_VALUE']],
  ])('warns about %j as HTTP does, unless it has another secret', async (env, codes) => {
    cleanups.push(() => vi.unstubAllEnvs());
    for (const name of SECRET_VARIABLES) vi.stubEnv(name, env[name]);
    const warnings = await warningsWith(secretsFromEnv());
    expect(warnings.map(({ code }) => code)).toEqual(codes);
    expect(warnings).toEqual(readSettings(env, { members: ['127.0.0.1:7001'] }).warnings);
    expect(await warningsWith([SECRET])).toEqual([]);
  });
});

test.each<[string, (options: { secret: readonly string[]; server: Server }) => EnvOptions]>([
  ['HttpTransport', (options) => ({ transport: new HttpTransport(options) })],
  ['WebSocketTransport', (options) => ({ transport: new WebSocketTransport(options) })],
  ['the http option', (http) => ({ http })],
])('%s warns about a trailing space in the result of secretsFromEnv', async (_, optionsOf) => {
  cleanups.push(() => vi.unstubAllEnvs());
  vi.stubEnv('RAFTBEAT_SECRET', `${SECRET} `);
  const options = optionsOf({ secret: secretsFromEnv()!, server: createServer() });
  const store = new MemoryStore();
  await using node = fromEnv({ ...options, members: ['127.0.0.1:7001'], store, stopOnSignals: false });
  const messages: string[] = [];
  await node.on('warning', ({ message }) => messages.push(message)).start();
  expect(messages.filter((message) => message.includes('RAFTBEAT_SECRET'))).toEqual([
    expect.stringMatching(/^RAFTBEAT_SECRET has leading or trailing spaces/),
  ]);
});
