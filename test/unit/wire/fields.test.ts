import { expect, test } from 'vitest';
import { Fields } from '../../../src/wire/fields.ts';

test('lenientList skips an invalid item, but rethrows an unexpected error from the item decoder', () => {
  const fields = new Fields({ items: [{ term: 1 }, { term: 'x' }, null] }, 'reply', 'BAD_REPLY');
  expect(fields.lenientList('items', 3, (item) => item.integer('term'))).toEqual([1, null, null]);
  const bug = new TypeError('a bug');
  const read = () => {
    throw bug;
  };
  expect(() => fields.lenientList('items', 3, read)).toThrow(bug);
});

test('the nesting limit of a JSON value also applies to arrays', () => {
  const value = { list: JSON.parse('['.repeat(200) + ']'.repeat(200)) };
  expect(() => new Fields({ value }, 'publish', 'BAD_REQUEST').json('value')).toThrow(
    'publish.value: expected a JSON object',
  );
});
