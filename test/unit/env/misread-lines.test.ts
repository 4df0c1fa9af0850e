// The environments below are what `node --env-file` makes of slightly malformed files.
import { expect, test } from 'vitest';
import { dataDirectoryWarnings } from '../../../src/env/mistakes.js';
import { readSettings } from '../../../src/env/settings.js';
import { ignoredVariables, readVariable } from '../../../src/env/variables.js';
import { MemoryNetwork } from '../../../src/transports/memory.js';

test.each([
  ['follows an empty value with a trailing space', { DEBUG: 'RAFTBEAT_MEMBERS=a:1,b:1' }, 'a:1,b:1'],
  ['is also quoted and exported', { DEBUG: 'export RAFTBEAT_MEMBERS="a:1, b:1"' }, 'a:1, b:1'],
  ['has a tab before the equals sign', { 'RAFTBEAT_MEMBERS\t': 'a:1,b:1' }, 'a:1,b:1'],
  ['is also set properly', { DEBUG: 'RAFTBEAT_MEMBERS=a:1', RAFTBEAT_MEMBERS: 'b:1' }, 'b:1'],
  ['is in an indented comment', { ' # EXTRA': 'RAFTBEAT_MEMBERS=a:1' }, undefined],
  ['is in a comment after a blank line', { '  \n#EXTRA': 'RAFTBEAT_MEMBERS=a:1' }, undefined],
  ['follows an empty value below a comment', { ' # Logging\nDEBUG': 'RAFTBEAT_MEMBERS=a:1' }, 'a:1'],
  ['follows an empty value whose name has a hash', { 'C#_HOME': 'RAFTBEAT_MEMBERS=a:1' }, 'a:1'],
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

test.each(['RAFTBEAT_SECRETS=hunter2', 'RAFTBEAT_SECRET_FILE=/run/secret'])(
  'a variable that swallowed %s is an error',
  (line) => {
    expect(() => readVariable({ RAFTBEAT_BIND: line }, 'RAFTBEAT_BIND')).toThrow('has the next line');
  },
);

test('a variable that swallowed a line without a secret is read as written', () => {
  const line = 'RAFTBEAT_TIMEOUT_MS=500';
  expect(readVariable({ RAFTBEAT_BIND: line }, 'RAFTBEAT_BIND')).toBe(line);
});

test('a data directory that only contains an assignment is not a swallowed line', () => {
  expect(dataDirectoryWarnings('/data/RAFTBEAT_ZONE=eu')).toEqual([]);
});

test('the warning about a data directory shows where it omits the swallowed value', () => {
  expect(dataDirectoryWarnings('RAFTBEAT_SECRET=hunter2')[0]?.message).toContain('RAFTBEAT_SECRET=..."');
});

test.each([
  ['RAFTBEAT_SECRET', 'RAFTBEAT_DATA_DIR=/var/lib/billing'],
  ['RAFTBEAT_DATA_DIR', 'RAFTBEAT_SECRET=hunter2'],
  ['RAFTBEAT_DATA_DIR', 'export  RAFTBEAT_SECRET = hunter2'],
])('%s keeps the line that it swallowed, with a warning', (name, line) => {
  const { warnings } = readSettings({ RAFTBEAT_MEMBERS: '127.0.0.1:1', [name]: line }, {});
  expect(JSON.stringify(warnings)).not.toContain('hunter2');
  expect(warnings).toEqual([
    { code: 'SUSPICIOUS_VALUE', message: expect.stringContaining(`${name} has the next line`) },
  ]);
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
  'a:1,\\',
])('a swallowed member list that Node cut short after %s is rejected', (start) => {
  expect(() => readSettings({ DEBUG: `RAFTBEAT_MEMBERS=${start}` }, {})).toThrow(
    'RAFTBEAT_MEMBERS is incomplete',
  );
});

test.each(['[::1]:1', '["a:1","b:1"]', '"a:1",', 'a:1,b:1,c:1,'])(
  'the swallowed member list %s is complete',
  (list) => {
    expect(readVariable({ DEBUG: `RAFTBEAT_MEMBERS=${list}` }, 'RAFTBEAT_MEMBERS')).toBe(
      readVariable({ RAFTBEAT_MEMBERS: list }, 'RAFTBEAT_MEMBERS'),
    );
  },
);

function warningsAbout(list: string, options = {}): readonly string[] {
  const env = { RAFTBEAT_ADDRESS: '127.0.0.1:1', RAFTBEAT_MEMBERS: list };
  return readSettings(env, options).warnings.map(({ code, message }) => `${code}: ${message}`);
}

test.each(['127.0.0.1:1,', '127.0.0.1:1;', '127.0.0.1:1 \\', '"127.0.0.1:1,', '["127.0.0.1:1"'])(
  'the first line %s of a wrapped member list gets a warning, unless an option overrides it',
  (list) => {
    const transport = new MemoryNetwork().transport();
    expect(warningsAbout(list, { transport })).toEqual([
      expect.stringContaining('SUSPICIOUS_VALUE: RAFTBEAT_MEMBERS looks incomplete'),
    ]);
    expect(warningsAbout(list, { members: ['127.0.0.1:1'] })).toEqual([]);
  },
);

test.each(['127.0.0.1:1', '127.0.0.1:1,127.0.0.1:2,', '127.0.0.1:1 127.0.0.1:2,'])(
  'the member list %s gets no warning',
  (list) => expect(warningsAbout(list)).toEqual([]),
);

test.each([
  ['an indented value', { RAFTBEAT_MEMBERS: ' 127.0.0.1:1,' }],
  ['a byte order mark', { '\uFEFFRAFTBEAT_MEMBERS': '127.0.0.1:1,' }],
])('a wrapped member list with %s gets advice', (_, env) => {
  expect(readSettings({ RAFTBEAT_ADDRESS: '127.0.0.1:1', ...env }, {}).warnings).toContainEqual({
    code: 'SUSPICIOUS_VALUE',
    message: expect.stringContaining('Keep the list on one line'),
  });
});

test('a swallowed line is not blamed on a byte order mark', () => {
  expect(ignoredVariables({ DEBUG: 'RAFTBEAT_DATA_DIR=data' })).toMatchObject([
    { message: expect.stringContaining('Node merged it with the text before it') },
  ]);
});
