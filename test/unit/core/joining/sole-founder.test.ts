import { expect, test } from 'vitest';
import { SoleFounder } from '../../../../src/core/joining/sole-founder.ts';
import type { StoredMember } from '../../../../src/core/registry/members.ts';
import { A, B, C } from '../../../support/core/cluster.ts';
import { beat, thrownBy } from '../../../support/core/helpers.ts';
import { disk, holding, RegistryFixture, rev } from '../../../support/core/registry.ts';

const voter = (ip: string, founder?: number): StoredMember => ({
  ip,
  priority: 1,
  observer: false,
  ...(founder === undefined ? {} : { founder }),
});
const observer = (ip: string) => ({ ...voter(ip), observer: true });

/** Returns the registry data and the `SoleFounder` of node a:1, for the given member list. */
function listing(members: readonly StoredMember[]) {
  const datums = holding('');
  datums.appendMembers(members, 1);
  return { datums, founder: new SoleFounder(datums, A) };
}

test.each<[string, StoredMember[], number, yields: boolean, rejectsHeartbeat: boolean, rejectsCall: boolean]>(
  [
    ['a:1 is the sole voter, and the id differs', [voter(A, 7)], 8, true, true, true],
    ['a:1 is the sole voter, and the message has no id', [voter(A, 7)], 0, true, false, true],
    [
      'a:1 is the sole voter with an observer, and the id differs',
      [observer(B), voter(A, 7)],
      8,
      true,
      true,
      true,
    ],
    ['a:1 is the sole voter, and the id matches', [voter(A, 7)], 7, false, false, false],
    ['a:1 is the sole voter, and its own id is unknown', [voter(A, 0)], 8, false, true, false],
    ['a:1 is the sole voter, and is not marked as a founder', [voter(A)], 8, false, true, false],
    ['the cluster has grown, and the id differs', [voter(A, 7), voter(B)], 8, true, true, true],
    [
      'a:1 was readmitted, and the id differs',
      [{ ...voter(A, 7), learner: 5 }, voter(B)],
      8,
      false,
      true,
      true,
    ],
    [
      'a:1 is being readmitted, and the id differs',
      [{ ...voter(A, 7), readmit: 5 }, voter(B)],
      8,
      false,
      true,
      true,
    ],
    ['the cluster has grown, and the id matches', [voter(A, 7), voter(B)], 7, false, false, false],
    ['the cluster has grown, and the message has no id', [voter(A, 7), voter(B)], 0, true, false, true],
    [
      'a:1 is an observer in a cluster with another founder',
      [voter(B, 7), observer(A)],
      8,
      false,
      true,
      true,
    ],
    [
      'the cluster has grown, and no member is marked as a founder',
      [voter(A), voter(B)],
      8,
      false,
      true,
      false,
    ],
  ],
)(
  'node a:1 checks the `founder` id of a message to decide whether the sender belongs to another cluster (case: %s)',
  (_name, members, id, ...expected) => {
    const { founder } = listing(members);
    const named = { ip: A, id };
    expect([
      founder.mustYieldTo(named),
      founder.isSecondCluster(named),
      founder.isOriginalCluster(named),
    ]).toEqual(expected);
  },
);

test("while the removal of the cluster's creator is uncommitted, the creator still counts as part of this cluster", () => {
  const { datums, founder } = listing([voter(B, 7), voter(A), voter(C)]);
  datums.fold(datums.last.seq);
  datums.appendMembers([voter(A), voter(C)], 1);
  expect(founder.isSecondCluster({ ip: B, id: 7 })).toBe(false);
  const empty = new SoleFounder(holding(''), A);
  expect([empty.isSecondCluster({ ip: B, id: 7 }), empty.expectedOf(B)]).toEqual([false, undefined]);
});

test("when a cluster's creator yields to another cluster's leader, the creator's member entry names that leader in `supersededBy`", () => {
  const { datums, founder } = listing([observer(B), voter(A, 7)]);
  founder.yieldTo(C, 1);
  expect(datums.memberList).toStrictEqual([observer(B), { ...voter(A, 7), supersededBy: C }]);
  expect([founder.supersededBy, new SoleFounder(datums, B).supersededBy]).toEqual([C, undefined]);
});

test('a learner keeps following the leader even if an old member list names the learner as the only voter', () => {
  const log = listing([voter(A, 7)]).datums.after(0, Infinity);
  const fixture = new RegistryFixture({ stored: { ...disk(1, log), learner: 5 } as ReturnType<typeof disk> });
  const data = { prev: rev('1/1'), batches: [], committed: rev('1/1'), membersRevision: rev('1/9') };
  // The id of the node that created the cluster is 0 (unknown) in this heartbeat, because the stored
  // member list has none.
  const heartbeat = beat(B, 1, { data, founder: { ip: A, id: 0 } });
  expect(fixture.node.core.receivedBeat(heartbeat, fixture.cluster.now).data?.ok).toBe(true);
});

test('a node rejects a heartbeat from another cluster\'s leader, and the error says "another cluster"', () => {
  const fixture = new RegistryFixture({
    stored: disk(1, listing([voter(B, 7), voter(A)]).datums.after(0, Infinity)),
  });
  const heartbeat = beat(B, 9, { founder: { ip: B, id: 8 } });
  expect(thrownBy(() => fixture.node.core.receivedBeat(heartbeat, fixture.cluster.now))).toMatchObject({
    code: 'UNKNOWN_PEER',
    message: expect.stringContaining('another cluster'),
  });
  expect(fixture.node.self.term).toBe(1);
});
