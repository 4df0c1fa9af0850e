import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { assert, checkOption, textOf } from '../../../src/core/errors.js';
import { refusal } from './support.js';

describe('errors', () => {
  test('an error bears its name, its code, and what it is about', () => {
    const cause = new Error('why');
    const error = new RaftError('OUT_OF_DATE', 'too late', { term: 7, ip: 'a:1', cause });
    expect(error).toBeInstanceOf(Error);
    expect(error).toMatchObject({ name: 'RaftError', code: 'OUT_OF_DATE', term: 7, ip: 'a:1', cause });
    expect(String(error)).toBe('RaftError: too late');
  });

  test('an error without a cause has none, not an undefined one', () => {
    expect(new RaftError('TIMEOUT', 'no answer')).not.toHaveProperty('cause');
    expect(new RaftError('TIMEOUT', 'no answer')).toMatchObject({ term: undefined, ip: undefined });
  });

  test('anything that is thrown has a text, also what can not be shown', () => {
    expect(textOf(new Error('oh'))).toBe('Error: oh');
    expect(textOf(undefined)).toBe('undefined');
    expect(textOf(Object.create(null))).toBe('an unprintable value');
  });

  test('an assertion that fails is a bug, and one that holds is nothing', () => {
    assert(true, 'one is one');
    expect(refusal(() => assert(false, 'one is two'))).toMatchObject({
      code: 'INTERNAL',
      message: 'assertion failed: one is two',
    });
  });

  test.each([
    ['a long text', 'x'.repeat(500), `"${'x'.repeat(199)}`],
    ['an object', { a: 1 }, '{"a":1}'],
    ['no number', Number.NaN, 'NaN'],
    ['nothing', undefined, 'undefined'],
    ['what has no JSON', 10n, '10'],
    ['a function', () => {}, 'a function'],
  ])('an option that is refused is named, with the beginning of what came: %s', (_, came, shown) => {
    const { code, message } = refusal(() => checkOption('L', false, 'a number', came));
    expect(code).toBe('BAD_OPTION');
    expect(message).toMatch(/^L\b.* a number/);
    expect(message.slice(-shown.length - 1)).toBe(` ${shown}`);
  });

  test('an option that may be a secret is refused without what came', () => {
    expect(refusal(() => checkOption('secret', false, 'a text')).message).toMatch(/^secret\b.* a text$/);
  });
});
