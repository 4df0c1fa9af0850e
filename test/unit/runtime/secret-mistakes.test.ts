import { afterEach, expect, test, vi } from 'vitest';
import {
  placeholderProblems,
  refusePlaceholders,
  secretMistake,
} from '../../../src/runtime/options/secret-mistakes.ts';
import { unexpandedIn } from '../../../src/runtime/options/unexpanded.ts';

const SECRET = '3f9c1a7be2d84056';
const HEADER = '# Ansible managed\n';
const TOO_SHORT = 'a comment and fewer than 16 other characters';
const problemsOf = (value: string) => placeholderProblems('secret', [value], 'Replace it');

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ['$(cat a # b)', 'an unexpanded command'],
  ['  $RAFT_SECRET  ', 'an unexpanded variable'],
  ['"$RAFT_SECRET"  # from\nthe vault', 'an unexpanded variable'],
  ['%SECRET%', 'an unexpanded variable'],
  ['{{ raft_secret }}', 'an unexpanded template'],
  ['#generate one', 'a comment'],
  ['"# generate one"', 'a comment'],
  [`${HEADER}# generate with openssl rand -hex 32\n`, 'a comment'],
  [`${HEADER}{{ vault_raftbeat_secret }}\n`, 'an unexpanded template'],
  [`#\r\n# Ansible managed\r\n\r\n  $BILLING_RAFT_SECRET\r\n`, 'an unexpanded variable'],
  [`${HEADER}${SECRET.slice(1)}`, TOO_SHORT],
  [`${HEADER}changeme # replace this before the deploy`, TOO_SHORT],
])('anyone can guess %j, which is %s', (value, cause) => {
  expect(problemsOf(value)).toEqual([
    `secret holds only the text of ${cause}, so anyone can guess it. Replace it`,
  ]);
  expect(secretMistake(value)).toBe(cause);
});

test.each([
  [`${HEADER}${SECRET}`, 'a comment line'],
  [`#\r\n# Ansible managed\r\n\r\n${SECRET}`, 'a comment line'],
  [`${HEADER}#${SECRET}`, 'a comment line'],
  [`${SECRET}\n${HEADER}old`, 'a trailing comment'],
  [`"${SECRET}\n${SECRET}"`, 'surrounding quotes'],
  [`${SECRET}$(hostname)`, 'an unexpanded command'],
  [`$(hostname)${SECRET}`, 'an unexpanded command'],
  [`${SECRET}\${STAGE}`, 'an unexpanded variable'],
  [`\${STAGE}${SECRET}`, 'an unexpanded variable'],
  ['$A8F3K2Q9Z7X1M5N4', 'an unexpanded variable'],
  [`${SECRET}{{ stage }}`, 'an unexpanded template'],
  [`{{ stage }}${SECRET}`, 'an unexpanded template'],
])('%j is still a secret, although it has %s', (value, cause) => {
  expect(problemsOf(value)).toEqual([]);
  expect(secretMistake(value)).toBe(cause);
});

test.each([
  'short',
  `#${SECRET}`,
  `${SECRET}#a b`,
  `${SECRET}\uFEFFa`,
  `${SECRET}"a"`,
  '$RAFT"_SECRET',
  ...['$RAFT_SECRET', '$raft_secret', '%RAFT_SECRET%', '%raft_secret%'].flatMap((name) => [
    `${SECRET}${name}`,
    `${name}-${SECRET}`,
  ]),
])('%j has no mistake', (value) => {
  expect(problemsOf(value)).toEqual([]);
  expect(secretMistake(value)).toBeUndefined();
});

test('a placeholder anywhere in a list is refused, except in development', () => {
  const refuse = () => refusePlaceholders('secret', [SECRET, '$RAFT_SECRET'], 'Replace it');
  expect(refuse).not.toThrow();
  vi.stubEnv('NODE_ENV', 'production');
  expect(refuse).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
});

test('a path in backticks is an unexpanded command', () => {
  expect(unexpandedIn('`pwd`')).toBe('an unexpanded command');
});
