import { expect, test } from 'vitest';
import { readAddress } from '../../../src/cli/address.ts';

test.each([
  ['127.0.0.1:7001', '127.0.0.1:7001', '/raft', false],
  ['localhost:7001', 'localhost:7001', '/raft', false],
  ['http://a.example', 'a.example:80', '/raft', false],
  ['HTTPS://a.example/', 'a.example:443', '/raft', true],
  ['https://[::1]:7001/deep/raft/', '[::1]:7001', '/deep/raft', true],
])('the CLI parses the node URL %s as endpoint %s and path %s', (url, endpoint, path, isTls) => {
  expect(readAddress(url)).toEqual({ url, endpoint, path, isTls });
});

test.each(['me:hunter2@a:1', 'https://me:hunter2#/?@a', 'ftp://me:x@hunter2@a', 'a:1?token=hunter2'])(
  'the CLI does not echo the password in %s',
  (url) => expect(() => readAddress(url)).toThrow(/^invalid URL (?!.*hunter2)/),
);

test.each([
  '',
  'http://',
  'ftp://a:1',
  'http://user:word@a:1',
  'a:1?x',
  'a:1#x',
  'a:99999',
  'a b:1',
  '7500',
  'http://7500/raft',
])('the CLI rejects the invalid node URL %o', (url) => {
  expect(() => readAddress(url)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
});
