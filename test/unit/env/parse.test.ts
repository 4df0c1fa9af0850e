import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { parseDuration, parseMembers, readSecrets } from '../../../src/env/parse.js';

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
])('reads the member list %j', (text) => {
  expect(parseMembers('LIST', text)).toEqual(['a:1', 'b:2']);
});

test.each(['[::1]:1,[::1]:2', '["[::1]:1","[::1]:2"]'])('keeps the IPv6 brackets in %s', (text) => {
  expect(parseMembers('LIST', text)).toEqual(['[::1]:1', '[::1]:2']);
});

test('reads member objects from a JSON array', () => {
  expect(parseMembers('LIST', `'["a:1", {"ip": "w:1", "priority": 0},]'`)).toEqual([
    'a:1',
    { ip: 'w:1', priority: 0 },
  ]);
});

test.each(['[{"ip": "a:1"', '{"ip": "a:1"}', '[{"ip": "a:1", "priority": -1}]', '[{}]'])(
  'names the variable that holds %s',
  (text) => {
    expect(() => parseMembers('LIST', text)).toThrow(/^LIST/);
  },
);

test.each(['5000', ' "5000" ', '5_000', '5,000', '5000ms', '5 s', '5e3'])('reads the duration %j', (text) => {
  expect(parseDuration('TIME', text, 10)).toBe(5_000);
});

test.each(['soon', '5', '-5000', '1,5s', '5m', '2147483648'])('rejects the duration %j', (text) => {
  expect(() => parseDuration('TIME', text, 10)).toThrow(/^TIME/);
});

test.each([' "quoted, with spaces" ', '["looks like", "a JSON list"]'])(
  'keeps the secret %j verbatim',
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

test.each([
  ['RAFTBEAT_SECRET', 'hunter2'],
  ['RAFTBEAT_SECRETS', 'hunter2-hunter2-hunter2'],
  ['RAFTBEAT_SECRETS', '["hunter2"]'],
  ['RAFTBEAT_SECRETS', '[]'],
  ['RAFTBEAT_SECRET_FILE', 'no/such/file'],
])('rejects %s=%s without showing a secret', async (name, value) => {
  const error = await (async () => readSecrets({ [name]: value }))().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringContaining(name) });
  expect(inspect(error)).not.toContain('hunter2');
});
