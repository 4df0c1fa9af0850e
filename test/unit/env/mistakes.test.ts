import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { MemoryNetwork, MemoryStore } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { readSecrets } from '../../../src/env/parse.ts';
import { readSettings } from '../../../src/env/settings.ts';
import { ignoredVariables } from '../../../src/env/variables.ts';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const SECRET = '3f9c1a7be2d84056a1b2';
const NODE = { RAFTBEAT_MEMBERS: '127.0.0.1:1' };
/** Returns `${name}` as literal text, like a variable that was not expanded. */
const braced = (name: string) => `\${${name}}`;
const warningsOf = (env: object, given = {}) => readSettings({ ...NODE, ...env }, given).warnings;

test('a lower-case variable causes a warning only where names are case-sensitive', () => {
  const env: Record<string, string> = { raftbeat_bind: '1' };
  const onWindows = new Proxy(env, { get: (_, name) => env[String(name).toLowerCase()] });
  expect(ignoredVariables(onWindows)).toEqual([]);
  for (const elsewhere of [env, { ...env, RAFTBEAT_BIND: '1' }])
    expect(ignoredVariables(elsewhere)).toMatchObject([
      { message: expect.stringContaining('raftbeat_bind') },
    ]);
});

describe.each([
  ['$(openssl rand -hex 32)', 'an unexpanded command'],
  ['`openssl rand -hex 32`', 'an unexpanded command'],
  [braced('BILLING_RAFT_SECRET'), 'an unexpanded variable'],
  ['$BILLING_RAFT_SECRET', 'an unexpanded variable'],
  ['$BILLING_RAFT_SECRET_2', 'an unexpanded variable'],
  [Buffer.from(`\uFEFF${SECRET}`, 'utf16le').toString(), 'UTF-16 encoding'],
  [`"${SECRET}"`, 'surrounding quotes'],
  [`'${SECRET}'\r`, 'surrounding quotes'],
  [`“${SECRET}”`, 'surrounding quotes'],
  [`${SECRET}  `, 'leading or trailing spaces'],
  [` ${SECRET}`, 'leading or trailing spaces'],
  [`${SECRET} # rotated in May`, 'a trailing comment'],
  [`# Ansible managed\n${SECRET}`, 'a comment line'],
])('the secret %j', (secret, cause) => {
  function expectWarning(env: Record<string, string>, name: string) {
    const warnings = warningsOf(env);
    expect(warnings).toEqual([
      { code: 'SUSPICIOUS_VALUE', message: expect.stringMatching(`^${name} has ${cause}`) },
    ]);
    expect(warnings[0]!.message).not.toMatch(/3f9c|BILLING|hex 32/);
    expect(readSecrets(env)).toContain(secret.replace('\r', ''));
  }

  test('is used as written, with a warning', () =>
    expectWarning({ RAFTBEAT_SECRET: secret }, 'RAFTBEAT_SECRET'));

  test('causes a warning when it is in RAFTBEAT_SECRETS', () =>
    expectWarning({ RAFTBEAT_SECRETS: JSON.stringify([SECRET, secret]) }, 'RAFTBEAT_SECRETS\\[1]'));

  test('causes a warning when it is in RAFTBEAT_SECRET_FILE', async () => {
    const [directory, remove] = await makeDirectory();
    cleanups.push(remove);
    writeFileSync(join(directory, 'secret'), `${secret}\n`);
    expectWarning({ RAFTBEAT_SECRET_FILE: join(directory, 'secret') }, 'RAFTBEAT_SECRET_FILE');
  });
});

test('a byte order mark in a secret file makes no difference', async () => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const env = { RAFTBEAT_SECRET_FILE: join(directory, 'secret') };
  writeFileSync(env.RAFTBEAT_SECRET_FILE, `\uFEFF${SECRET}\r\n`);
  expect([readSecrets(env), warningsOf(env)]).toEqual([[SECRET], []]);
});

test('a byte order mark in a variable is part of the secret, with a warning', () => {
  const env = { RAFTBEAT_SECRETS: `["\\ufeff${SECRET}"]` };
  expect(readSecrets(env)).toEqual([`\uFEFF${SECRET}`]);
  expect(warningsOf(env)).toMatchObject([{ message: expect.stringContaining('has a byte order mark') }]);
});

test.each([
  SECRET,
  `${SECRET}\r\n`,
  'a pass phrase with spaces',
  `$2b$10$${SECRET}`,
  `x#y$Z"${SECRET}'`,
  `${SECRET}$Z`,
  `$Z${SECRET}`,
  `${SECRET}\`a\``,
  `\`a\`${SECRET}`,
  `"a"${SECRET}`,
])('the secret %j causes no warning', (RAFTBEAT_SECRET) =>
  expect(warningsOf({ RAFTBEAT_SECRET })).toEqual([]),
);

test('when a secret is too short because a variable was not expanded, the error says so', () => {
  expect(() => readSecrets({ RAFTBEAT_SECRET: braced('SECRET') })).toThrow(
    /^RAFTBEAT_SECRET: .*16 characters, but it has an unexpanded variable$/,
  );
});

test.each([
  ['/data   # survives restarts', 'a trailing comment'],
  ['$HOME/data', 'an unexpanded variable'],
  [`${braced('STATE_DIRECTORY')}/raft`, 'an unexpanded variable'],
  ['%APPDATA%/raft', 'an unexpanded variable'],
  ['$(pwd)/data', 'an unexpanded command'],
  ['/var/lib/{{ app_name }}', 'an unexpanded template'],
])('the data directory %j is used as written, with a warning', (RAFTBEAT_DATA_DIR, cause) => {
  const { options, warnings } = readSettings({ ...NODE, RAFTBEAT_DATA_DIR }, {});
  expect(options.store).toMatchObject({ path: resolve(RAFTBEAT_DATA_DIR, 'raft-127.0.0.1_1') });
  expect(warnings).toEqual([
    { code: 'SUSPICIOUS_VALUE', message: expect.stringMatching(`^RAFTBEAT_DATA_DIR has ${cause}`) },
  ]);
  expect(warnings[0]!.message).toContain(resolve(RAFTBEAT_DATA_DIR));
});

test.each(['/data/c#', '/my data/100%', '//server/c$/data'])(
  'the data directory %j causes no warning',
  (path) => {
    expect(warningsOf({ RAFTBEAT_DATA_DIR: path })).toEqual([]);
  },
);

test('fromEnv warns if the store is inside the Next.js build output', () => {
  expect(warningsOf({ RAFTBEAT_DATA_DIR: '/app/.next/standalone/.raftbeat' })).toEqual([
    { code: 'SUSPICIOUS_VALUE', message: expect.stringMatching(/next build erases.*RAFTBEAT_DATA_DIR/) },
  ]);
});

// pm2's workers share one directory, and a restart with stale variables repeats the warning after a move.
test.each(['$HOME/data', '.next/data'])(
  'the warning about the data directory %s says to stop every node, and never to overwrite a store',
  (RAFTBEAT_DATA_DIR) => {
    expect(warningsOf({ RAFTBEAT_DATA_DIR })[0]?.message).toMatch(
      /stop every node that uses this directory, move .*already has a store, change only the variable/,
    );
  },
);

test('an environment variable is not checked if an option overrides it', () => {
  const env = { RAFTBEAT_DATA_DIR: '$HOME', RAFTBEAT_SECRET: `"${SECRET}"` };
  expect(warningsOf(env, { store: new MemoryStore(), http: { secret: SECRET } })).toEqual([
    { code: 'UNKNOWN_OPTION', message: 'ignoring RAFTBEAT_SECRET because http.secret is set' },
  ]);
});

test('RAFTBEAT_SECRET causes no warning with a transport that the application created', () => {
  expect(warningsOf({ RAFTBEAT_SECRET: SECRET }, { transport: new MemoryNetwork().transport() })).toEqual([]);
});

describe('when both RAFTBEAT_SECRETS and RAFTBEAT_SECRET are set', () => {
  const env = { RAFTBEAT_SECRETS: JSON.stringify([SECRET]), RAFTBEAT_SECRET: SECRET };

  test('RAFTBEAT_SECRET is ignored with a warning', () => {
    expect(warningsOf(env)).toEqual([
      { code: 'UNKNOWN_OPTION', message: 'ignoring RAFTBEAT_SECRET because RAFTBEAT_SECRETS is also set' },
    ]);
  });

  test('fromEnv warns that a custom transport does not receive the secrets', () => {
    expect(warningsOf(env, { transport: new MemoryNetwork().transport() })).toEqual([
      {
        code: 'UNKNOWN_OPTION',
        message: expect.stringMatching(/^fromEnv does not pass RAFTBEAT_SECRETS.*http option/),
      },
    ]);
  });
});

test.each([
  ['1', ['ignoring RAFTBEAT_DISABLED because it switches off only the module of raftbeat/nestjs']],
  ['0', []],
  ['', []],
])('RAFTBEAT_DISABLED=%s causes the warnings %j', (RAFTBEAT_DISABLED, expected) => {
  expect(ignoredVariables({ RAFTBEAT_DISABLED }).map(({ message }) => message)).toEqual(expected);
});
