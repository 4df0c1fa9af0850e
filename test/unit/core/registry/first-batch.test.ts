import { RaftCore, RaftPeerSet, Registry } from 'raftbeat';
import { expect, test } from 'vitest';
import { encodeMembers, MEMBERS_KEY } from '../../../../src/core/registry/members.ts';
import { A, IN_USE } from '../../../support/core/cluster.ts';
import { rev } from '../../../support/core/registry.ts';

const MEMBERS = [{ ip: A, priority: 1, observer: false }];

/** Returns an elected sole voter whose store has the given `stampFloor` and `members`. */
function elected(stampFloor: number, members: string | null) {
  const list = { key: MEMBERS_KEY, value: members ?? '', timestamp: 1, revision: rev('0/0') };
  const datums = new Map(members === null ? [] : [[MEMBERS_KEY, list]]);
  const base = { revision: rev('0/0'), stampFloor, datums };
  const core = new RaftCore({
    peers: new RaftPeerSet({ local: A, members: [A] }),
    random: () => 0,
    stored: IN_USE,
    registry: (host) => new Registry(host, { stored: { base, tail: [] } }),
  });
  core.tick(0);
  const made = [];
  for (let outputs = core.takeOutputs(); outputs.length > 0; outputs = core.takeOutputs()) {
    made.push(...outputs);
    for (const output of outputs) if (output.type === 'save') core.saved(output.state, 1, output.data);
  }
  const appended = made.flatMap((output) => (output.type === 'save' ? (output.data?.append ?? []) : []));
  return { core, appended, answers: made.filter(({ type }) => type === 'answer') };
}

test.each([0, 7])(
  'a new cluster stores its member list in the first batch (highest timestamp so far: %i)',
  (stampFloor) => {
    const { core, appended, answers } = elected(stampFloor, null);
    const op = {
      key: MEMBERS_KEY,
      value: encodeMembers([{ ...MEMBERS[0]!, founder: 1 }]),
      timestamp: stampFloor + 1,
    };
    expect(appended).toEqual([{ revision: rev('1/1'), ops: [op] }]);
    expect(core.datums?.get(MEMBERS_KEY)).toMatchObject(op);
    expect(answers).toEqual([]);
  },
);

test("a new leader's first batch is empty if a member list is already stored", () => {
  expect(elected(0, encodeMembers(MEMBERS)).appended).toEqual([{ revision: rev('1/1'), ops: [] }]);
});

test('to confirm leadership for a read, the leader waits until a quorum acknowledges a new heartbeat', () => {
  const { registry } = elected(0, null).core;
  registry?.read(7, 'k', 100);
  registry?.answerReads(100);
  expect(registry?.hasReads).toBe(true);
  registry?.answerReads(101);
  expect(registry?.hasReads).toBe(false);
});
