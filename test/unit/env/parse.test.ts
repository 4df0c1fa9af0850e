import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { parseDuration, parseMembers, readSecrets } from '../../../src/env/parse.ts';

test.each([
  'a:1,b:2',
  ' a:1 , b:2 ',
  'a:1 b:2',
  'a:1\r\nb:2\r\n',
  'a:1,b:2,',
  'a:1;b:2',
  '"a:1,b:2"',
  `'a:1', 'b:2'`,
  '“a:1, b:2”',
  '["a:1","b:2"]',
  `'["a:1", "b:2",]'`,
  '[a:1, b:2]',
  '"[\\"a:1\\",\\"b:2\\"]"',
  '\uFEFFa:1,\u00a0b:2',
])('parseMembers() accepts the member list %j', (text) => {
  expect(parseMembers('LIST', text)).toEqual(['a:1', 'b:2']);
});

test.each(['[::1]:1,[::1]:2', '["[::1]:1","[::1]:2"]'])(
  'parseMembers() keeps the IPv6 brackets in %s',
  (text) => {
    expect(parseMembers('LIST', text)).toEqual(['[::1]:1', '[::1]:2']);
  },
);

test.each([
  ['[::1]:1,[::2]', ['[::1]:1', '[::2]']],
  ['[::1], a:1,\n[::2],', ['[::1]', 'a:1', '[::2]']],
  ['[::1]:1,a:1', ['[::1]:1', 'a:1']],
  ['a:1,[::2]', ['a:1', '[::2]']],
  ['[[::1]:1, [::2]]', ['[::1]:1', '[::2]']],
  ['[a:1, [::1]:1, [::2]:1]', ['a:1', '[::1]:1', '[::2]:1']],
])('parseMembers() tells the brackets of an array from those of IPv6 addresses in %j', (text, members) => {
  expect(parseMembers('LIST', text)).toEqual(members);
});

test('parseMembers() reads member objects from a JSON array', () => {
  expect(parseMembers('LIST', `'["a:1", {"ip": "w:1", "priority": 0},]'`)).toEqual([
    'a:1',
    { ip: 'w:1', priority: 0 },
  ]);
});

test('parseMembers() ignores trailing commas inside and after a JSON array of members', () => {
  expect(parseMembers('LIST', '[{"ip":"a:1"},{"ip":"b:1"}, ],')).toEqual([{ ip: 'a:1' }, { ip: 'b:1' }]);
});

test.each(['[{"ip": "a:1"', '{"ip": "a:1"}', '[{"ip": "a:1", "priority": -1}]', '[{}]'])(
  'the error for the invalid member list %s names the environment variable',
  (text) => {
    expect(() => parseMembers('LIST', text)).toThrow(/^LIST/);
  },
);

test.each(['5000', ' "5000" ', '5_000', '5,000', '5000ms', '5 s', '5e3'])(
  'parseDuration() reads %j as five seconds',
  (text) => {
    expect(parseDuration('TIME', text, 10)).toBe(5_000);
  },
);

test.each([
  ['10', 10],
  ['1.25s', 1_250],
  ['1.500s', 1_500],
  ['1,500ms', 1_500],
  ['1_000_000', 1_000_000],
  ['2147483647', 2 ** 31 - 1],
])('parseDuration() reads %j as %d ms', (text, ms) => {
  expect(parseDuration('TIME', text, 10)).toBe(ms);
});

test.each(['soon', '5', '-5000', '1,5s', '5m', '30m', '10.000 ms', '2147483648'])(
  'parseDuration() rejects %j',
  (text) => {
    expect(() => parseDuration('TIME', text, 10)).toThrow(/^TIME/);
  },
);

test.each([' "quoted, with spaces" ', '["looks like", "a JSON list"]'])(
  'readSecrets() keeps the secret %j verbatim',
  (secret) => {
    const directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, 'secret'), `${secret}\r\n`);
    expect(readSecrets({ RAFTBEAT_SECRET: secret })).toEqual([secret]);
    expect(readSecrets({ RAFTBEAT_SECRET: '', RAFTBEAT_SECRET_FILE: join(directory, 'secret') })).toEqual([
      secret,
    ]);
    const list = [secret, 'the previous secret'];
    expect(readSecrets({ RAFTBEAT_SECRET: secret, RAFTBEAT_SECRETS: JSON.stringify(list) })).toEqual(list);
  },
);

test('readSecrets() keeps the line breaks inside a secret', () => {
  expect(readSecrets({ RAFTBEAT_SECRET: 'first line\nsecond line\n' })).toEqual(['first line\nsecond line']);
});

test('readSecrets() requires a secret of at least 16 characters', () => {
  expect(readSecrets({ RAFTBEAT_SECRET: 'x'.repeat(16) })).toEqual(['x'.repeat(16)]);
  expect(() => readSecrets({ RAFTBEAT_SECRET: 'x'.repeat(15) })).toThrow(/at least 16 characters$/);
});

test.each([
  ['RAFTBEAT_SECRET', 'hunter2'],
  ['RAFTBEAT_SECRETS', 'hunter2-hunter2-hunter2'],
  ['RAFTBEAT_SECRETS', '["hunter2"]'],
  ['RAFTBEAT_SECRETS', '[]'],
  ['RAFTBEAT_SECRETS', '[12345678901234567890]'],
  ['RAFTBEAT_SECRET_FILE', 'no/such/file'],
])('readSecrets() rejects %s=%s without showing a secret in the error', async (name, value) => {
  const error = await (async () => readSecrets({ [name]: value }))().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringContaining(name) });
  expect(inspect(error)).not.toContain('hunter2');
});
