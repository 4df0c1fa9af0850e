import { describe, expect, test } from 'vitest';
import { ORIGINAL_STORE, StoreBinding } from '../../../../src/core/joining/store-binding.ts';
import { NO_DATA } from '../../../../src/core/registry/datum.ts';
import { Datums } from '../../../../src/core/registry/datums.ts';

const [A, B] = ['a:1', 'b:1'];
const voter = (ip: string, binding = {}) => ({ ip, priority: 1, observer: false, ...binding });

function bindingOfA(...members: ReturnType<typeof voter>[]) {
  const datums = new Datums(NO_DATA, 1_000);
  if (members.length > 0) datums.appendMembers(members, 1);
  return { datums, binding: new StoreBinding(datums, A) };
}

describe('when a quorum is counted,', () => {
  test.each([
    [
      'a reply from any store counts if the member list records no store id for the sender',
      {},
      { store: 7 },
      true,
    ],
    ['a reply from a learner does not count', {}, { learner: 7 }, false],
    ['a reply counts if its store id matches the id in the member list', { learner: 7 }, { store: 7 }, true],
    [
      'a reply does not count if its store id differs from the id in the member list',
      { learner: 7 },
      { store: ORIGINAL_STORE },
      false,
    ],
    ['a reply without a store id counts', { learner: 7 }, {}, true],
    [
      "a reply from a member's old store does not count while that member is being readmitted",
      { learner: 7, readmit: 8 },
      { store: 7 },
      false,
    ],
    [
      'a reply without a store id does not count while its sender is being readmitted',
      { readmit: 8 },
      {},
      false,
    ],
  ])('%s', (_name, entry, reply, counts) => {
    expect(bindingOfA(voter(A), voter(B, entry)).binding.counts(B, reply)).toBe(counts);
  });
});

test.each([
  ['is being readmitted', { readmit: 8 }],
  ['has a different store id', { learner: 8 }],
])('when the member list says that a voter %s, that voter becomes a learner', (_name, entry) => {
  const { datums, binding } = bindingOfA(voter(A), voter(B));
  datums.appendMembers([voter(A, entry), voter(B)], 1);
  expect(binding.onMembersChanged(undefined)).toBe(ORIGINAL_STORE);
});

test('a node that is missing from the member list stops reporting its store id', () => {
  expect(bindingOfA().binding.identity(undefined)).toEqual({ store: ORIGINAL_STORE });
  expect(bindingOfA(voter(A, { learner: 7 })).binding.identity(undefined)).toEqual({ store: 7 });
  expect(bindingOfA(voter(B)).binding.identity(undefined)).toEqual({});
});
