import { secretsFromEnv } from 'raftbeat/env';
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
