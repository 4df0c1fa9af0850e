import { RaftCore, RaftPeerSet, Registry } from 'raftbeat';
import { expect, test } from 'vitest';
import type { BeatReply } from '../../../../src/core/messages.ts';
import { encodeMembers, MEMBERS_KEY } from '../../../../src/core/registry/members.ts';
import type { BeatData } from '../../../../src/core/registry/messages.ts';
import type { Revision } from '../../../../src/core/revision.ts';

const WITHOUT_C = { term: 1, seq: 1 };
const MIDWAY = { term: 1, seq: 2 };
const WITH_C = { term: 1, seq: 3 };

const members = (...ips: string[]): string =>
  encodeMembers(ips.map((ip) => ({ ip, priority: 1, observer: ip === 'c' })));

/** Returns node C, which has replayed the log up to a member list that omits C. */
function unlistedNode(): RaftCore {
  const value = members('a', 'b');
  const base = {
    revision: WITHOUT_C,
    stampFloor: 0,
    datums: new Map([[MEMBERS_KEY, { key: MEMBERS_KEY, value, timestamp: 1, revision: WITHOUT_C }]]),
  };
  return new RaftCore({
    peers: new RaftPeerSet({ local: 'c', members: [{ ip: 'c', observer: true }] }),
    random: () => 0.5,
    stored: { term: 1, voteFor: 'a', promisedMs: 500 },
    registry: (host) => new Registry(host, { stored: { base, tail: [] } }),
  });
}

function heartbeatTo(core: RaftCore, membersRevision: Revision, data: Partial<BeatData> = {}): BeatReply {
  const peer = {
    ip: 'a',
    state: 'LEADER',
    term: 1,
    voteFor: 'a',
    leaderDueMs: 500,
    heartbeatDueMs: 100,
  } as const;
  const steady = { prev: WITHOUT_C, batches: [], committed: WITHOUT_C, membersRevision };
  return core.receivedBeat({ peer, datums: [], data: { ...steady, ...data } }, 1_000);
}

test('a node that is missing from its own member list accepts a leader with a newer member list', () => {
  const core = unlistedNode();
  const batch = { revision: MIDWAY, ops: [{ key: 'k', value: '1', timestamp: 1 }] };
  expect(heartbeatTo(core, WITH_C, { batches: [batch] }).data).toMatchObject({ ok: true, match: MIDWAY });

  const op = { key: MEMBERS_KEY, value: members('a', 'b', 'c'), timestamp: 2 };
  const rest = { prev: MIDWAY, batches: [{ revision: WITH_C, ops: [op] }] };
  expect(heartbeatTo(core, WITH_C, rest).data).toMatchObject({ ok: true, match: WITH_C });
  expect(core.peers.allPeers().map(({ ip }) => ip)).toEqual(['a', 'b', 'c']);
});

test('a node that is missing from its own member list rejects a heartbeat from a leader with the same list', () => {
  expect(() => heartbeatTo(unlistedNode(), WITHOUT_C)).toThrow(
    expect.objectContaining({ code: 'UNKNOWN_PEER' }),
  );
});
