// The environments below are what `node --env-file` makes of slightly malformed files.
import { expect, test } from 'vitest';
import { readSettings } from '../../../src/env/settings.js';
import { ignoredVariables, readVariable } from '../../../src/env/variables.js';

test.each([
  ['follows an empty value with a trailing space', { DEBUG: 'RAFTBEAT_MEMBERS=a:1,b:1' }, 'a:1,b:1'],
  ['is also quoted and exported', { DEBUG: 'export RAFTBEAT_MEMBERS="a:1, b:1"' }, 'a:1, b:1'],
  ['has a tab before the equals sign', { 'RAFTBEAT_MEMBERS\t': 'a:1,b:1' }, 'a:1,b:1'],
  ['is also set properly', { DEBUG: 'RAFTBEAT_MEMBERS=a:1', RAFTBEAT_MEMBERS: 'b:1' }, 'b:1'],
  ['is in an indented comment', { ' # EXTRA': 'RAFTBEAT_MEMBERS=a:1' }, undefined],
  ['is only part of a command', { npm_lifecycle_script: 'RAFTBEAT_MEMBERS=a:1 node .' }, undefined],
])('the member list %s', (_, env, members) => {
  expect([readVariable(env, 'RAFTBEAT_MEMBERS'), ignoredVariables(env)]).toEqual([members, []]);
});

test.each([{ DEBUG: 'RAFTBEAT_SECRET=hunter2' }, { 'RAFTBEAT_SECRET: hunter2\nPORT': '1' }])(
  'the warning about %j names the variable, but not the secret',
  (env) => {
    const text = ignoredVariables(env)
      .map(({ message }) => message)
      .join();
    expect(text).toContain('RAFTBEAT_SECRET');
    expect(text).not.toContain('hunter2');
  },
);

const MEMBERS = 'RAFTBEAT_MEMBERS=a.test:1,b.test:1,c.test:1';

test('an empty secret does not become the member list on the next line', () => {
  const env = { RAFTBEAT_SECRET: MEMBERS, RAFTBEAT_ADDRESS: 'a.test:1' };
  expect(() => readSettings(env, {})).toThrow('RAFTBEAT_SECRET is required');
});

test.each(['RAFTBEAT_TIMEOUT_MS', 'RAFTBEAT_MEMBERS', 'RAFTBEAT_ADDRESS', 'RAFTBEAT_BIND'] as const)(
  'the error about an empty %s does not quote the secret on the next line',
  (name) => {
    expect(() => readVariable({ [name]: 'RAFTBEAT_SECRET=hunter2' }, name)).toThrow(
      new RegExp(`^${name} has the next line(?!.*hunter2)`),
    );
  },
);

test.each([
  ['RAFTBEAT_SECRET', 'RAFTBEAT_DATA_DIR=/var/lib/billing'],
  ['RAFTBEAT_DATA_DIR', 'RAFTBEAT_SECRET=hunter2'],
])('%s keeps the line that it swallowed, with a warning', (name, line) => {
  const { warnings } = readSettings({ RAFTBEAT_MEMBERS: '127.0.0.1:1', [name]: line }, {});
  expect(JSON.stringify(warnings)).not.toContain('hunter2');
  expect(warnings).toEqual([
    { code: 'SUSPICIOUS_VALUE', message: expect.stringContaining(`${name} has the next line`) },
  ]);
});
