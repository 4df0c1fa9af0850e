import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { parseStored } from '../../../src/stores/parse-stored.js';
import { SEED } from '../../support/messages.js';
import { sweepOr } from '../../support/sweeps.js';

const unit = fc.constantFrom(
  ' ',
  ' '.repeat(11),
  '"',
  '\\',
  '"key":"',
  '"value',
  '\n',
  '\0',
  '$&',
  'é',
  '\ud800',
  'a',
);
const text = fc.string({ unit, maxLength: 14 });
const op = fc.record({ key: text, value: fc.option(text), timestamp: fc.nat() });

test('parseStored() preserves keys and values of any length, including spaces and quotes', () => {
  const lines = fc.array(fc.oneof(op, fc.record({ ip: text, ops: fc.array(op) }), fc.array(text)));
  fc.assert(
    fc.property(lines, (line) => void expect(parseStored(JSON.stringify(line))).toEqual(line)),
    { seed: SEED, numRuns: sweepOr(500, 50) },
  );
});

test('parseStored() pads short strings before JSON.parse(), so that V8 does not intern the strings', () => {
  const parse = vi.spyOn(JSON, 'parse');
  parseStored(JSON.stringify({ key: 'key/123456', value: '"12345678"' }));
  const [seen] = parse.mock.calls[0] as [string];
  parse.mockRestore();
  expect(Object.values<string>(JSON.parse(seen)).filter(({ length }) => length <= 10)).toEqual([]);
});
