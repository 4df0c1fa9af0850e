import { expect, test } from 'vitest';
import { GROUP_NAME, isGroupName } from '../../../src/wire/limits.ts';

test('a group name is a string of 1 to 256 characters without control characters', () => {
  expect(GROUP_NAME).toMatch(/1 to 256.*control characters/);
  for (const name of ['a', 'x'.repeat(256), 'jobs/mail Ω', '0']) expect(isGroupName(name)).toBe(true);
  const others = ['', 'x'.repeat(257), '\n', 'a\n', '\u0000a', 'a\tb', 7, null, undefined, ['a']];
  for (const other of others) expect(isGroupName(other)).toBe(false);
});
