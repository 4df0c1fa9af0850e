import { describe, expect, test } from 'vitest';
import { ORIGINAL_STORE, StoreBinding } from '../../../../src/core/joining/store-binding.js';
import { NO_DATA } from '../../../../src/core/registry/datum.js';
import { Datums } from '../../../../src/core/registry/datums.js';

const [A, B] = ['a:1', 'b:1'];
const voter = (ip: string, binding = {}) => ({ ip, priority: 1, observer: false, ...binding });

function bindingOfA(...members: ReturnType<typeof voter>[]) {
  const datums = new Datums(NO_DATA, 1_000);
  if (members.length > 0) datums.appendMembers(members, 1);
  return { datums, binding: new StoreBinding(datums, A) };
}

describe('when a quorum is counted, a reply', () => {
  test.each([
    ['counts from any store if the member entry names no store', {}, { store: 7 }, true],
    ['does not count from a learner', {}, { learner: 7 }, false],
    ['counts from the store that the member entry names', { learner: 7 }, { store: 7 }, true],
    ['does not count from any other store', { learner: 7 }, { store: ORIGINAL_STORE }, false],
    ['counts from an older version, which names no store', { learner: 7 }, {}, true],
    [
      'does not count from the old store during a readmission',
      { learner: 7, readmit: 8 },
      { store: 7 },
      false,
    ],
    ['does not count from an older version during a readmission', { readmit: 8 }, {}, false],
  ])('%s', (_name, entry, reply, counts) => {
    expect(bindingOfA(voter(A), voter(B, entry)).binding.counts(B, reply)).toBe(counts);
  });
});

test.each([
  ['is being readmitted', { readmit: 8 }],
  ['is bound to another store', { learner: 8 }],
])('a voter becomes a learner when the member list says that the voter %s', (_name, entry) => {
  const { datums, binding } = bindingOfA(voter(A), voter(B));
  datums.appendMembers([voter(A, entry), voter(B)], 1);
  expect(binding.onMembersChanged(undefined)).toBe(ORIGINAL_STORE);
});

test('a node reports its store id unless the member list omits the node', () => {
  expect(bindingOfA().binding.identity(undefined)).toEqual({ store: ORIGINAL_STORE });
  expect(bindingOfA(voter(A, { learner: 7 })).binding.identity(undefined)).toEqual({ store: 7 });
  expect(bindingOfA(voter(B)).binding.identity(undefined)).toEqual({});
});
