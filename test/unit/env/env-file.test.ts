// Most environments below are what `node --env-file` makes of a slightly malformed file.
import { inspect, parseEnv } from 'node:util';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { checkEnvFile, type Environment } from '../../../src/env/env-file.ts';

const SECRET = '0f1c9a7be2d84c0fa65b3e19d7c2a840';
const NAMES = ['RAFTBEAT_MEMBERS', 'RAFTBEAT_SECRET', 'RAFTBEAT_DATA_DIR', 'NODE_ENV', 'NODE_APP_INSTANCE'];

afterEach(() => void vi.unstubAllEnvs());

/** Returns the message with which `env` is rejected, or null. No part of the error may quote the secret. */
function rejection(env: Environment, check: (env: Environment) => unknown = checkEnvFile): string | null {
  try {
    check(env);
    return null;
  } catch (error) {
    expect(error).toMatchObject({ code: 'BAD_OPTION' });
    expect(inspect(error)).not.toContain(SECRET.slice(0, 8));
    return (error as Error).message;
  }
}

test.each([
  '\uFEFFRAFTBEAT_MEMBERS=a:1,b:1\n',
  'FOO= \nRAFTBEAT_MEMBERS=a:1,b:1\n',
  'FOO=1\n  \nRAFTBEAT_MEMBERS=a:1,b:1\n',
  'RAFTBEAT_MEMBERS=a:1,\nb:1\n',
])('this release of Node either reads the whole list in %j, or the file is rejected', (file) => {
  const env = parseEnv(file) as Environment;
  expect(rejection(env) ?? env['RAFTBEAT_MEMBERS']).toMatch(/^(RAFTBEAT_MEMBERS (was|is) |a:1,b:1$)/);
});

describe.each(NAMES)('%s is rejected', (name) => {
  const parsed = (line: string): Environment =>
    parseEnv(`${line.replace('*', name)}=${SECRET}\n`) as Environment;

  test.each(['*', 'export *', 'export  *', '  *'])('after a byte order mark, as %j', (line) => {
    expect(rejection(parsed(`\uFEFF${line}`))).toMatch(
      new RegExp(`(^|: )${name} was misread, because a byte order mark`),
    );
  });

  test.each(['export\t*', '\u00A0*', '*\u00A0'])('as %j', (line) => {
    expect(rejection(parsed(line))).toMatch(
      new RegExp(`(^|: )${name} was misread, .*whitespace around the name`),
    );
  });
});

test.each(['\t*', '*\t', 'A=1\n  \n*', 'A=1\n  # billing\n*', 'stray text\n*', '\uFEFF# billing\n*'])(
  'Node reads the name in %j correctly, so it needs no check',
  (line) => expect(parseEnv(`${line.replace('*', 'RAFTBEAT_MEMBERS')}=a:1`)['RAFTBEAT_MEMBERS']).toBe('a:1'),
);

test.each([
  ['RAFTBEAT_MEMBERS', { DEBUG: 'RAFTBEAT_MEMBERS=a:1,b:1' }],
  ['RAFTBEAT_MEMBERS', { DEBUG: 'export RAFTBEAT_MEMBERS="a:1, b:1"' }],
  ['RAFTBEAT_MEMBERS', { DEBUG: 'RAFTBEAT_MEMBERS="a:1,' }],
  ['RAFTBEAT_MEMBERS', { DEBUG: 'RAFTBEAT_MEMBERS=["a:1"' }],
  ['RAFTBEAT_MEMBERS', { RAFTBEAT_SECRET: 'RAFTBEAT_MEMBERS=a:1', RAFTBEAT_MEMBERS: 'b:1' }],
  ['RAFTBEAT_SECRET', { DEBUG: `RAFTBEAT_SECRET=${SECRET}` }],
  ['RAFTBEAT_SECRET', { RAFTBEAT_DATA_DIR: `export  RAFTBEAT_SECRET = ${SECRET}` }],
  ['RAFTBEAT_SECRETS', { RAFTBEAT_BIND: `RAFTBEAT_SECRETS=["${SECRET}"]` }],
  ['RAFTBEAT_TIMEOUT_MS', { RAFTBEAT_BIND: 'RAFTBEAT_TIMEOUT_MS=500' }],
])('%s is rejected below an empty value with a trailing space, as in %j', (name, env) => {
  expect(rejection(env)).toMatch(new RegExp(`(^|: )${name} was misread, .*remove the space`));
});

test.each([
  '"a:1,',
  '"a:1',
  "'a:1, b:1,",
  '`a:1',
  '"',
  '[',
  '["a:1"',
  '\'["a:1",',
  '"[::1]:1,',
  'a:1,',
  ' a:1, ',
  'a:1;',
  'a:1 \\',
  'a:1,\\',
])('the first line %j of a wrapped member list is rejected', (RAFTBEAT_MEMBERS) => {
  expect(rejection({ RAFTBEAT_MEMBERS })).toMatch(/^RAFTBEAT_MEMBERS is incomplete.*on one line/);
});

test.each(['a:1', '[::1]:1', '[]', '["a:1","b:1"]', '"a:1",', 'a:1,b:1,c:1,', 'a:1 b:1,', 'a:1,\nb:1', ''])(
  'the member list %j is complete',
  (RAFTBEAT_MEMBERS) => expect(rejection({ RAFTBEAT_MEMBERS })).toBeNull(),
);

describe.each([
  `RAFTBEAT_SECRET=${SECRET}`,
  ` RAFTBEAT_SECRET = "${SECRET}"`,
  `\rRAFTBEAT_SECRET=${SECRET}\rPORT=3000`,
  `\nRAFTBEAT_SECRETS=[\n"${SECRET}", "${SECRET}"]`,
])('a value that ends with %j is rejected', (tail) => {
  test.each([...NAMES, 'RAFTBEAT_ADDRESS', 'RAFTBEAT_SECRET_FILE'])('in %s', (name) => {
    expect(rejection({ [name]: `1${tail}` })).toMatch(new RegExp(`(^|: )${name} contains the assignment`));
  });
});

test.each(['\uFFFD\uFFFDR', '\uFFFD\uFFFD'])('the name %j is rejected as a UTF-16 env file', (name) => {
  expect(rejection({ [name]: '' })).toMatch(/: the env file looks like UTF-16.*UTF-8/);
});

test.each<Environment>([
  { npm_lifecycle_script: 'RAFTBEAT_MEMBERS=a:1 node x' },
  { npm_lifecycle_script: 'RAFTBEAT_MEMBERS="a:1" node "x"', RAFTBEAT_MEMBERS: 'a:1' },
  { RAFTBEAT_SECRET_FILE: '/run/secrets/RAFTBEAT_SECRET', RAFTBEAT_BIND: undefined },
  { '\uFEFFRAFTBEAT_MEMBERS': 'a:1', RAFTBEAT_MEMBERS: 'b:1' },
  { DEBUG: 'RAFTBEAT_MEMBERS=a:1', RAFTBEAT_MEMBERS: 'b:1' },
  { '\uFEFFPORT': '1' },
  { '\uFEFF# RAFTBEAT_MEMBERS': 'a:1' },
  { OLD_RAFTBEAT_MEMBERS: 'a:1,' },
])('%j is accepted', (env) => expect(rejection(env)).toBeNull());

test('one error names every misread variable', () => {
  const env = { '\uFEFFRAFTBEAT_MEMBERS': 'a:1', DEBUG: `RAFTBEAT_SECRET=${SECRET}` };
  expect(rejection(env)).toMatch(/^RAFTBEAT_MEMBERS was misread.*\. RAFTBEAT_SECRET was misread.*sign$/);
});

test.each<Environment>([
  { '\uFEFFRAFTBEAT_DATA_DIR': '/data' },
  { DEBUG: 'RAFTBEAT_DATA_DIR=/data' },
  { RAFTBEAT_DATA_DIR: 'RAFTBEAT_BIND=7001' },
  { RAFTBEAT_SECRET: `${SECRET}\rRAFTBEAT_DATA_DIR=/data` },
  { '\uFFFD\uFFFDR': '' },
])('the error about %j says to move the store first, unless the intended directory has one', (env) => {
  expect(rejection(env)).toMatch(
    /^do not correct .* already has a store, move nothing.*Otherwise.*"\.raftbeat".*Stop every node .* move .* Then/,
  );
});

test.each([{ '\uFFFD\uFFFDR': '' }, { RAFTBEAT_BIND: 'RAFTBEAT_DATA_DIR=/other' }])(
  'the error about %j does not advise a move if the real environment sets the directory',
  (env) => expect(rejection({ ...env, RAFTBEAT_DATA_DIR: '/data' })).not.toContain('store'),
);

describe.each(['test', 'production'])('with NODE_ENV=%s', (name) => {
  test.each([fromEnv, secretsFromEnv])('%o checks the environment', (read: () => unknown) => {
    vi.stubEnv('NODE_ENV', name).stubEnv('RAFTBEAT_MEMBERS', `a:1 RAFTBEAT_SECRET=${SECRET}`);
    expect(rejection({}, () => read())).toMatch(/^RAFTBEAT_MEMBERS contains the assignment/);
  });
});
