import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { assert, checkOption, textOf } from '../../../src/core/errors.ts';
import { thrownBy } from '../../support/core/helpers.ts';

describe('errors', () => {
  test('RaftError exposes its name, code and details', () => {
    const cause = new Error('why');
    const error = new RaftError('OUT_OF_DATE', 'too late', { term: 7, ip: 'a:1', cause });
    expect(error).toBeInstanceOf(Error);
    expect(error).toMatchObject({ name: 'RaftError', code: 'OUT_OF_DATE', term: 7, ip: 'a:1', cause });
    expect(String(error)).toBe('RaftError: too late');
  });

  test('RaftError omits the cause property if there is no cause', () => {
    expect(new RaftError('TIMEOUT', 'no answer')).not.toHaveProperty('cause');
    expect(new RaftError('TIMEOUT', 'no answer')).toMatchObject({ term: undefined, ip: undefined });
  });

  test('textOf converts any thrown value to a string, even an unprintable value', () => {
    expect(textOf(new Error('oh'))).toBe('Error: oh');
    expect(textOf(undefined)).toBe('undefined');
    expect(textOf(Object.create(null))).toBe('an unprintable value');
  });

  test('assert() throws an INTERNAL error only if its condition is false', () => {
    assert(true, 'one is one');
    expect(thrownBy(() => assert(false, 'one is two'))).toMatchObject({
      code: 'INTERNAL',
      message: 'assertion failed: one is two',
    });
  });

  test.each([
    ['a long string', 'x'.repeat(500), `"${'x'.repeat(199)}`],
    ['an object', { a: 1 }, '{"a":1}'],
    ['NaN', Number.NaN, 'NaN'],
    ['undefined', undefined, 'undefined'],
    ['a value that is not JSON-serializable', 10n, '10'],
    ['a function', () => {}, 'a function'],
  ])('checkOption() reports the option name and the invalid value (value: %s)', (_, came, shown) => {
    const { code, message } = thrownBy(() => checkOption('L', false, 'a number', came));
    expect(code).toBe('BAD_OPTION');
    expect(message).toMatch(/^L\b.* a number/);
    expect(message.slice(-shown.length - 1)).toBe(` ${shown}`);
  });

  test('checkOption can leave a secret value out of its error message', () => {
    expect(thrownBy(() => checkOption('secret', false, 'a text')).message).toMatch(/^secret\b.* a text$/);
  });
});
