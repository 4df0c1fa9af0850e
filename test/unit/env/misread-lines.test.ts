// The environments below are what `node --env-file` makes of slightly malformed files.
import { expect, test } from 'vitest';
import { ignoredVariables, readVariable } from '../../../src/env/variables.js';

test.each([
  ['follows an empty value with a trailing space', { DEBUG: 'RAFTBEAT_MEMBERS=a:1,b:1' }, 'a:1,b:1'],
  ['is also quoted and exported', { DEBUG: 'export RAFTBEAT_MEMBERS="a:1, b:1"' }, 'a:1, b:1'],
  ['has a tab before the equals sign', { 'RAFTBEAT_MEMBERS\t': 'a:1,b:1' }, 'a:1,b:1'],
  ['is also set properly', { DEBUG: 'RAFTBEAT_MEMBERS=a:1', RAFTBEAT_MEMBERS: 'b:1' }, 'b:1'],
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
