import { type NacosDatums, type Output, RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, type CoreNode, IN_USE, L, peer } from '../../../support/core/cluster.ts';
import { beat, leaderOf, requests, startNode, thrownBy } from '../../../support/core/helpers.ts';

const KEY = 'com.alibaba.nacos.naming.domains.meta.public##G@@a';
const LIST = 'com.alibaba.nacos.naming.iplist.public##G@@a';
const value = { name: 'G@@a' };
/**
 * The time at which these tests elect their leader, in milliseconds. It is later than a new node's first
 * election timeout.
 */
const ELECTED = 2 * L;

function datumsOf({ core }: CoreNode): NacosDatums {
  if (core.nacosDatums === null) throw new Error('the rules of Nacos are not in force');
  return core.nacosDatums;
}

/** Returns the leader of term 6 in a cluster of A, B and C. */
function leader(members: readonly string[] = [A, B, C]): CoreNode {
  const node = startNode({ rules: 'nacos', random: () => 0.5 }, { ...IN_USE, term: 5 }, members);
  node.core.tick(ELECTED);
  node.core.saved({ ...IN_USE, term: 6, voteFor: A }, ELECTED);
  for (const ip of members.filter((other) => other !== A))
    node.core.receivedVoteReply(ip, { ...peer(ip, { term: 6, voteFor: A }), granted: true }, ELECTED);
  expect(node.core.isLeader(ELECTED)).toBe(true);
  node.core.takeOutputs();
  return node;
}

const types = (outputs: readonly Output[]): readonly string[] =>
  outputs.map((output) => (output.type === 'send' ? output.request.type : output.type));

test('under the Nacos rules, a follower fetches a key when a heartbeat first lists it', () => {
  const node = startNode({ rules: 'nacos', random: () => 0.5 }, { ...IN_USE, term: 5, voteFor: B });
  const beatAt = (now: number, datums: readonly { key: string; timestamp: number }[]): readonly string[] => {
    node.core.receivedBeat({ peer: leaderOf(B, 5), datums }, now);
    return types(node.core.takeOutputs());
  };
  expect(beatAt(ELECTED, [])).toEqual([]);
  expect(beatAt(ELECTED + 1, [])).toEqual([]);
  expect(beatAt(ELECTED + 2, [{ key: KEY, timestamp: 1 }])).toEqual(['nacosGet']);
});

describe('a publish under the Nacos rules', () => {
  test('raises the term by 100, and saves the term and the value before replicating', () => {
    const node = leader();
    expect(datumsOf(node).publish(KEY, value, ELECTED)).toEqual({ write: 106 });
    const outputs = node.core.takeOutputs();
    expect(types(outputs)).toEqual(['nacosDatum', 'save', 'nacosCommit']);
    const datum = { key: KEY, value, timestamp: 1 };
    expect(outputs[2]).toMatchObject({ to: [B, C], request: { datum, source: { ip: A, term: 106 } } });
    expect(datumsOf(node).get(KEY)).toEqual(datum);
  });

  test('succeeds with a quorum, ignoring duplicate and non-member acknowledgements', () => {
    const node = leader([A, B, C, 'd:1', 'e:1']);
    datumsOf(node).publish(KEY, value, ELECTED);
    const commit = { datum: { key: KEY, value, timestamp: 1 }, source: leaderOf(A, 106) };
    node.core.takeOutputs();
    for (const from of [B, B, 'x:1']) datumsOf(node).receivedAck(from, commit, ELECTED);
    datumsOf(node).receivedAck(C, { ...commit, source: leaderOf(A, 6) }, ELECTED);
    expect(node.core.takeOutputs()).toEqual([]);
    datumsOf(node).receivedAck(C, commit, ELECTED);
    expect(node.core.takeOutputs()).toEqual([{ type: 'nacosWritten', write: 106, error: null }]);
    datumsOf(node).receivedAck('d:1', commit, ELECTED);
    expect(node.core.takeOutputs()).toEqual([]);
  });

  test('fails after 5 s without a quorum, but the leader keeps the value', () => {
    const node = leader();
    datumsOf(node).publish(KEY, value, ELECTED);
    node.core.takeOutputs();
    const failed = (at: number) => {
      node.core.tick(at);
      return node.core.takeOutputs().filter(({ type }) => type === 'nacosWritten');
    };
    expect(node.core.nextDeadline()).toBeLessThanOrEqual(ELECTED + 5_000);
    expect(failed(ELECTED + 4_999)).toEqual([]);
    expect(failed(ELECTED + 5_000)).toMatchObject([{ write: 106, error: { code: 'TIMEOUT' } }]);
    expect(datumsOf(node).get(KEY)).toMatchObject({ timestamp: 1 });
  });

  test('does not reuse the timestamp of a failed write', () => {
    const node = leader();
    datumsOf(node).publish(KEY, value, ELECTED);
    node.core.tick(ELECTED + 5_000);
    datumsOf(node).remove(KEY, ELECTED + 5_000);
    datumsOf(node).publish(KEY, value, ELECTED + 5_000);
    expect(datumsOf(node).get(KEY)?.timestamp).toBe(2);
  });

  test("restarts a key's timestamp at 1 after the key has been removed", () => {
    const node = leader([A]);
    datumsOf(node).publish(KEY, value, ELECTED);
    datumsOf(node).remove(KEY, ELECTED);
    datumsOf(node).publish(KEY, value, ELECTED);
    expect(datumsOf(node).get(KEY)?.timestamp).toBe(1);
  });

  test('waits the full 5 s before failing, even if every peer has rejected the write', () => {
    const node = leader();
    datumsOf(node).publish(KEY, value, ELECTED);
    const [commit] = requests(node) as [RaftRequest];
    const refusedBy = (from: string) => {
      node.core.requestFailed(from, commit, new RaftError('INTERNAL', 'autoType'), ELECTED);
      return node.core.takeOutputs();
    };
    expect([refusedBy(B), refusedBy('x:1'), refusedBy(B)]).toEqual([[], [], []]);
    expect(refusedBy(C)).toEqual([]);
    datumsOf(node).expire(ELECTED + 5_000);
    expect(node.core.takeOutputs()).toMatchObject([
      { type: 'nacosWritten', write: 106, error: { cause: { message: 'autoType' } } },
    ]);
  });

  test('completes after the local save in a single-node cluster', () => {
    const node = leader([A]);
    datumsOf(node).publish(KEY, value, ELECTED);
    expect(types(node.core.takeOutputs())).toEqual(['nacosDatum', 'save', 'nacosWritten']);
  });

  test('is forwarded from a follower to the leader, or fails with NO_LEADER if there is none', () => {
    const node = startNode({ rules: 'nacos', random: () => 0.5 });
    expect(thrownBy(() => datumsOf(node).publish(KEY, value, 1)).code).toBe('NO_LEADER');
    expect(thrownBy(() => datumsOf(node).remove(KEY, 1)).code).toBe('NO_LEADER');
    node.core.receivedBeat(beat(B, 5), 1);
    expect(datumsOf(node).publish(KEY, value, 1)).toEqual({ forwardTo: B });
    expect(datumsOf(node).remove(KEY, 1)).toBe(B);
    expect(datumsOf(node).keys()).toEqual([]);
  });

  test.each([
    ['a key with an unknown prefix', 'k'.repeat(1_000), value, 'kkk'],
    ['a key that Nacos would split', `${KEY},`.padEnd(3_000, 'a'), value, KEY],
    ['a key that Nacos would decode', `${KEY}%41`, value, KEY],
    ['a key that Nacos could not remove', `${KEY}+`, value, KEY],
    ['an oversized key', KEY.padEnd(4_000, 'a'), value, KEY],
    ['no value', KEY, null, 'value: '],
    ['a string as the value', KEY, 'text', 'value: '],
    ['a deeply nested @type field', KEY, { ...value, metadata: { a: [{ '@type': 'x' }] } }, '@type'],
    ['a $ref field', KEY, { ...value, metadata: { a: 'b', $ref: '$' } }, '$ref'],
    ['a string as a cluster', KEY, { ...value, clusterMap: { c: 'text' } }, 'value.clusterMap.c: '],
    ['null as a cluster', KEY, { ...value, clusterMap: { c: null } }, 'value.clusterMap.c: '],
    ['a default port of 0', KEY, { ...value, clusterMap: { c: { defIPPort: 0 } } }, 'c.defIPPort: '],
    [
      'an untyped health check',
      KEY,
      { ...value, clusterMap: { c: { healthChecker: {} } } },
      'Checker.type: ',
    ],
    ['a word as a time', KEY, { ...value, lastModifiedMillis: 'yesterday' }, 'value.lastModifiedMillis: '],
    ['a time beyond 64 bits', KEY, { ...value, lastModifiedMillis: 1e19 }, 'value.lastModifiedMillis: '],
    ['nested metadata', KEY, { ...value, metadata: { a: { b: 'c' } } }, 'value.metadata.a: '],
    ['an object as an owner', KEY, { ...value, owners: [{}] }, 'value.owners[0]: '],
    ['an unknown selector', KEY, { ...value, selector: { type: 'x' } }, 'value.selector.type: '],
    ['an array as a boolean', KEY, { ...value, enabled: [true] }, 'value.enabled: '],
    ['a fractional port', LIST, { instanceList: [{ ip: 'a', port: 80.5 }] }, '[0].port: '],
    ['a port beyond 32 bits', LIST, { instanceList: [{ ip: 'a', port: 2 ** 31 }] }, '[0].port: '],
    ['a hexadecimal weight', LIST, { instanceList: [{ ip: 'a', weight: '0x10' }] }, '[0].weight: '],
    ['a list of instances as a service', KEY, { instanceList: [] }, 'value.name: '],
    ['a service without a name', KEY, { name: '' }, 'value.name: '],
    ['a service as a list of instances', LIST, value, 'got nothing'],
    ['an array as metadata', KEY, { ...value, metadata: ['a'.repeat(500)] }, 'value.metadata: '],
    ['a word as a number', KEY, { ...value, protectThreshold: 'much' }, 'got "much"'],
    ['an empty string as a number', KEY, { ...value, protectThreshold: '' }, 'value.protectThreshold: '],
    ['an array as a number', KEY, { ...value, protectThreshold: [] }, 'value.protectThreshold: '],
    ['a word that ends in "true" as a boolean', KEY, { ...value, enabled: 'untrue' }, 'value.enabled: '],
    [
      'a word that starts with "false" as a boolean',
      KEY,
      { ...value, enabled: 'falsely' },
      'value.enabled: ',
    ],
    ['a string as an instance', LIST, { instanceList: ['1.2.3.4:80'] }, 'value.instanceList[0]: '],
    ['an instance without an address', LIST, { instanceList: [{ ip: '' }] }, 'value.instanceList[0].ip: '],
    [
      'a word as a health flag',
      LIST,
      { instanceList: [{ ip: '1.2.3.4', healthy: 'well' }] },
      'value.instanceList[0].healthy: ',
    ],
  ])('rejects %s with a short message that names the field', (_, key, given, where) => {
    const node = leader();
    const { code, message } = thrownBy(() => datumsOf(node).publish(key, given as never, ELECTED));
    expect(code).toBe('BAD_REQUEST');
    expect(message).toContain(where);
    expect(message.length).toBeLessThan(200);
    expect(node.core.takeOutputs()).toEqual([]);
    expect(node.self.term).toBe(6);
  });

  test.each([
    [
      'a service',
      KEY,
      { ...value, metadata: { text: '"@type":' }, owners: [], selector: null, protectThreshold: 0.5 },
    ],
    [
      'a service with a cluster',
      KEY,
      {
        ...value,
        token: '',
        lastModifiedMillis: 1_700_000_000_000,
        selector: { type: 'label', labels: ['zone'] },
        clusterMap: { c: { name: 'c', defIPPort: 80, healthChecker: { type: 'TCP' }, metadata: { v: 2 } } },
      },
    ],
    [
      'instances',
      LIST,
      { instanceList: [{ ip: '1.2.3.4', port: '80', healthy: 'true', metadata: {}, more: [] }] },
    ],
  ])('accepts %s in any form that Nacos can parse', (_, key, given) => {
    const node = leader();
    datumsOf(node).publish(key, given, ELECTED);
    expect(datumsOf(node).get(key)?.value).toEqual(given);
  });

  test('does not block the removal of a key, even while the publish is pending', () => {
    const node = leader();
    const datums = datumsOf(node);
    datums.publish(KEY, value, ELECTED);
    datums.publish(LIST, { instanceList: [] }, ELECTED + 7);
    expect(datums.due).toBe(ELECTED + 5_000);
    node.core.takeOutputs();
    expect(datums.remove(KEY, ELECTED + 8)).toBeNull();
    expect(datums.keys()).toEqual([LIST]);
    expect(node.core.takeOutputs()).toMatchObject([
      { type: 'nacosDatum', key: KEY, datum: null },
      { type: 'send', to: [B, C], request: { type: 'nacosDelete', key: KEY, source: { ip: A } } },
    ]);
  });

  test("resets the leader's election timer, as removing a key does", () => {
    const node = leader();
    const dueAfter = (act: () => unknown, now: number) => {
      act();
      return node.core.getPeer(now).leaderDueMs;
    };
    const full = dueAfter(() => datumsOf(node).publish(KEY, value, ELECTED + 1), ELECTED + 1);
    expect(dueAfter(() => {}, ELECTED + 2)).toBe(full - 1);
    expect(dueAfter(() => datumsOf(node).remove(KEY, ELECTED + 2), ELECTED + 2)).toBe(full);
    const confirmed = (now: number) => dueAfter(() => datumsOf(node).receivedDeleteAck(now), now);
    expect(confirmed(ELECTED + 3)).toBe(full);
    // A leader that is no longer a member has no election timer to reset.
    node.core.peers.changePeers([B, C]);
    expect(confirmed(ELECTED + 4)).toBe(full - 1);
  });

  test('fails with BUSY if the term would overflow', () => {
    const term = Number.MAX_SAFE_INTEGER - 99;
    const node = leader();
    node.self.term = term;
    expect(thrownBy(() => datumsOf(node).publish(KEY, value, ELECTED))).toMatchObject({ code: 'BUSY', term });
    expect(datumsOf(node).keys()).toEqual([]);
    node.self.term = term - 1;
    expect(datumsOf(node).publish(KEY, value, ELECTED)).toEqual({ write: Number.MAX_SAFE_INTEGER });
  });
});

describe('under the Nacos rules, a follower', () => {
  const commit = (term: number, key = KEY) => ({
    datum: { key, value, timestamp: 3 },
    source: leaderOf(B, term),
  });
  const follower = (): CoreNode => {
    const node = startNode({ rules: 'nacos', random: () => 0.5 });
    node.core.receivedBeat(beat(B, 5), 1);
    node.core.takeOutputs();
    return node;
  };

  test("raises its term by 100 for each replicated write, up to the leader's term", () => {
    const node = follower();
    const terms = (term: number) => {
      datumsOf(node).receivedCommit(commit(term), 2);
      return [node.self.term, node.core.peers.leader?.term];
    };
    expect(terms(104)).toEqual([104, 104]);
    // Each commit raises the follower's term by 100. The follower updates its copy of the leader's term
    // only if adding 100 would make its own term exceed the term in the commit.
    expect(terms(204)).toEqual([204, 104]);
    expect(terms(999)).toEqual([304, 104]);
    expect(types(node.core.takeOutputs())).toEqual(Array(3).fill(['nacosDatum', 'save']).flat());
  });

  test.each([
    ['a non-leader', { ...commit(5), source: leaderOf(C, 5) }, 'NOT_LEADER'],
    ['a lower term', commit(4), 'OUT_OF_DATE'],
    ['no value', { ...commit(5), datum: { key: KEY, timestamp: 1, value: null as never } }, 'BAD_REQUEST'],
    ['a string', { ...commit(5), datum: { key: KEY, timestamp: 1, value: 'a' as never } }, 'BAD_REQUEST'],
  ])('rejects an invalid replicated write and changes no state (problem: %s)', (_, given, code) => {
    const node = follower();
    const due = node.core.nextDeadline();
    expect(thrownBy(() => datumsOf(node).receivedCommit(given, 2)).code).toBe(code);
    expect(node.core.takeOutputs()).toEqual([]);
    expect(node.core.nextDeadline()).toBe(due);
  });

  test('raises its term when service metadata is removed, but not when an instance list is removed', () => {
    const node = follower();
    for (const key of [KEY, LIST]) datumsOf(node).receivedCommit(commit(5, key), 2);
    datumsOf(node).receivedDelete({ key: LIST, source: leaderOf(B, 50) }, 3);
    expect(node.self.term).toBe(5);
    datumsOf(node).receivedDelete({ key: KEY, source: leaderOf(B, 50) }, 3);
    expect(node.self.term).toBe(50);
    expect(datumsOf(node).keys()).toEqual([]);
  });

  test('fetches missing keys in batches of 50, and deletes keys that the heartbeat does not list', () => {
    const node = follower();
    datumsOf(node).receivedCommit(commit(5), 2);
    node.core.takeOutputs();
    const datums = Array.from({ length: 51 }, (_, at) => ({ key: `meta.${at}`, timestamp: 1 }));
    node.core.receivedBeat({ ...beat(B, 5), datums }, 3);
    const outputs = node.core.takeOutputs();
    expect(types(outputs)).toEqual(['nacosGet', 'nacosGet', 'nacosDatum']);
    const keys = outputs.flatMap((output) =>
      output.type === 'send' && output.request.type === 'nacosGet' ? [output.request.keys] : [],
    );
    expect(keys.map(({ length }) => length)).toEqual([50, 1]);
    expect(keys[1]).toEqual(['com.alibaba.nacos.naming.domains.meta.50']);
    expect(datumsOf(node).keys()).toEqual([]);
  });

  test("fetches a key only if the leader's version is newer", () => {
    const node = follower();
    datumsOf(node).receivedCommit(commit(5), 2);
    node.core.takeOutputs();
    const asked = (timestamp: number) => {
      node.core.receivedBeat({ ...beat(B, 5), datums: [{ key: 'meta.public##G@@a', timestamp }] }, 3);
      return node.core.takeOutputs();
    };
    expect([asked(2), asked(3)]).toEqual([[], []]);
    expect(asked(4)).toMatchObject([{ type: 'send', to: [B], request: { type: 'nacosGet', keys: [KEY] } }]);
  });

  test('stores a fetched datum unless it is outdated or has an unknown prefix', () => {
    const node = follower();
    const came = (key: string, timestamp: number, at: number) => {
      datumsOf(node).receivedDatums(5, { datums: [null, { key, value, timestamp }] }, at);
      return node.core.takeOutputs();
    };
    expect(came('k', 9, 3)).toEqual([]);
    expect(came(KEY, 2, 4)).toMatchObject([{ type: 'nacosDatum', isStored: true }]);
    expect([came(KEY, 1, 5), came(KEY, 2, 6)]).toEqual([[], []]);
    expect(datumsOf(node).keys()).toEqual([KEY]);
    expect(types(came(KEY, 3, 7))).toEqual(['nacosDatum']);
  });

  test('does not fetch the last batch of keys if that batch is not full and ends with an unrecognized key', () => {
    const asked = (count: number, ...last: readonly string[]): number => {
      const node = follower();
      const keys = [...Array.from({ length: count }, (_, at) => `meta.${at}`), ...last];
      node.core.receivedBeat({ ...beat(B, 5), datums: keys.map((key) => ({ key, timestamp: 1 })) }, 3);
      return requests(node).flatMap((request) => (request.type === 'nacosGet' ? request.keys : [])).length;
    };
    expect([asked(1, '?'), asked(50, '?'), asked(51, '?')]).toEqual([0, 50, 50]);
    expect(asked(1, '?', 'meta.a')).toBe(2);
  });

  test('resets its election timer and raises its term only when a fetch returns newer data', () => {
    const node = follower();
    const taken = (timestamp: number, now: number): readonly number[] => {
      datumsOf(node).receivedDatums(5_000, { datums: [{ key: KEY, value, timestamp }] }, now);
      return [node.self.term, node.core.getPeer(now).leaderDueMs];
    };
    const [term, full = 0] = taken(1, 10);
    expect(term).toBe(105);
    expect(taken(1, 11)).toEqual([105, full - 1]);
    expect(taken(2, 12)).toEqual([205, full]);
  });

  test('ignores the key list in a heartbeat if `sendBeatOnly` is set', () => {
    const node = follower();
    datumsOf(node).receivedCommit(commit(5), 2);
    node.core.takeOutputs();
    datumsOf(node).sendBeatOnly = true;
    node.core.receivedBeat({ ...beat(B, 5), datums: [{ key: 'meta.other', timestamp: 1 }] }, 3);
    expect([node.core.takeOutputs(), datumsOf(node).keys()]).toEqual([[], [KEY]]);
  });

  test('keeps a key that cannot be URL-decoded, even if a heartbeat omits the key', () => {
    const node = follower();
    for (const key of [`${KEY}%`, KEY]) datumsOf(node).receivedCommit(commit(5, key), 2);
    node.core.receivedBeat(beat(B, 5), 3);
    expect(datumsOf(node).keys()).toEqual([`${KEY}%`]);
  });

  test('rejects the removal of a key that cannot be URL-decoded', () => {
    const given = { key: `${KEY}%`, source: leaderOf(B, 5) };
    expect(thrownBy(() => datumsOf(follower()).receivedDelete(given, 2)).code).toBe('BAD_REQUEST');
  });

  test('reports its own term when it rejects a replicated write', () => {
    const node = follower();
    for (const given of [{ ...commit(5), source: leaderOf(C, 5) }, commit(4)])
      expect(thrownBy(() => datumsOf(node).receivedCommit(given, 2)).term).toBe(5);
  });

  test('never lowers its term when the reply to a fetch arrives late', () => {
    const node = follower();
    node.core.receivedVote({ peer: { ...peer(C, { term: 50 }), state: 'CANDIDATE' } }, 2);
    datumsOf(node).receivedDatums(5, { datums: [{ key: KEY, value, timestamp: 1 }] }, 3);
    expect(node.self.term).toBe(50);
    expect(datumsOf(node).get(KEY)).toMatchObject({ value });
  });

  test('keeps its term if fetched data arrives while there is no leader', () => {
    const node = follower();
    node.core.tick(10 * ELECTED);
    expect([node.self.term, node.core.peers.leader]).toEqual([6, null]);
    datumsOf(node).receivedDatums(50, { datums: [{ key: KEY, value, timestamp: 1 }] }, 10 * ELECTED);
    expect(node.self.term).toBe(6);
  });
});

describe('under the Nacos rules, a node that is missing data', () => {
  const NAMED = [{ key: 'meta.public##G@@a', timestamp: 2 }];
  const DATUM = { key: KEY, value, timestamp: 2 };
  const TERM = 105;
  /**
   * Returns a node that lacks a datum, together with the node's election deadline. The node learned of the
   * datum from a heartbeat. The argument `by` selects whether the node accepted or rejected that heartbeat.
   */
  const behind = (by: 'beat' | 'refused beat', members = [A, B, C]): [CoreNode, number] => {
    const node = startNode({ rules: 'nacos', random: () => 0.5 }, { ...IN_USE, term: TERM }, members);
    const hear = () => node.core.receivedBeat({ ...beat(B, by === 'beat' ? TERM : 5), datums: NAMED }, 1);
    if (by === 'beat') hear();
    else expect(thrownBy(hear).code).toBe('OUT_OF_DATE');
    node.core.takeOutputs();
    return [node, node.core.nextDeadline()];
  };
  const due = (node: CoreNode, at: number): readonly Output[] => {
    node.core.tick(at);
    return node.core.takeOutputs().filter(({ type }) => type === 'send');
  };

  test.each(['beat', 'refused beat'] as const)(
    'fetches the data before it campaigns (data announced by: %s)',
    (by) => {
      const [node, at] = behind(by);
      const asked = { type: 'nacosGet', keys: [KEY] } as const;
      expect(due(node, at)).toEqual([{ type: 'send', to: [B, C], request: asked }]);
      datumsOf(node).receivedSought(C, asked, { datums: [DATUM] }, at);
      expect(datumsOf(node).get(KEY)).toEqual(DATUM);
      node.core.takeOutputs();
      expect(due(node, node.core.nextDeadline())).toMatchObject([{ request: { type: 'vote' } }]);
    },
  );

  test('campaigns anyway if a quorum is missing the same data', () => {
    const [node, at] = behind('beat');
    due(node, at);
    const isAsking = () =>
      due(node, node.core.nextDeadline()).some((output) => types([output])[0] === 'nacosGet');
    datumsOf(node).receivedSought('x:1', { keys: [KEY] }, { datums: [null] }, at);
    expect(isAsking()).toBe(true);
    datumsOf(node).receivedSought(C, { keys: [KEY] }, { datums: [null] }, at);
    expect(isAsking()).toBe(false);
    expect(node.self.state).toBe('CANDIDATE');
  });

  /** Whether the next election timeout starts a campaign instead of a fetch. */
  const campaigns = (node: CoreNode): boolean => {
    due(node, node.core.nextDeadline());
    return node.self.state === 'CANDIDATE';
  };

  test('remembers which peers also lack the data, even after rejecting a heartbeat', () => {
    const [node, at] = behind('refused beat', [A, B, C, 'd:1', 'e:1']);
    const absentAt = (ip: string): void =>
      datumsOf(node).receivedSought(ip, { keys: [KEY] }, { datums: [null] }, at);
    absentAt(C);
    expect(campaigns(node)).toBe(false);
    thrownBy(() => node.core.receivedBeat({ ...beat(B, 5), datums: NAMED }, at));
    absentAt('d:1');
    expect(campaigns(node)).toBe(true);
  });

  test.each<[string, boolean, (node: CoreNode, at: number) => unknown]>([
    [
      'only an older version arrives',
      false,
      (node, at) =>
        datumsOf(node).receivedSought(C, { keys: [] }, { datums: [{ ...DATUM, timestamp: 1 }] }, at),
    ],
    [
      'the leader removes the key',
      true,
      (node, at) => datumsOf(node).receivedDelete({ key: KEY, source: leaderOf(B, TERM) }, at),
    ],
    ['the leader no longer lists the key', true, (node, at) => node.core.receivedBeat(beat(B, TERM), at)],
    ['all other members have left', true, (node) => node.core.peers.changePeers([A])],
  ])(
    'starts an election only if the data is no longer needed (case: %s, starts an election: %s)',
    (_, may, happens) => {
      const [node] = behind('beat');
      happens(node, 2);
      expect(campaigns(node)).toBe(may);
    },
  );

  test.each<[string, boolean, (node: CoreNode) => unknown]>([
    [
      'the leader lists nothing new',
      true,
      (node) => node.core.receivedBeat({ ...beat(B, TERM), datums: NAMED }, 1),
    ],
    [
      'another member sends a write as leader',
      false,
      (node) =>
        datumsOf(node).receivedCommit({ datum: { ...DATUM, timestamp: 3 }, source: leaderOf(C, TERM) }, 1),
    ],
    [
      'a non-member sends a write',
      true,
      (node) =>
        datumsOf(node).receivedCommit(
          { datum: { ...DATUM, timestamp: 3 }, source: leaderOf('x:1', TERM) },
          1,
        ),
    ],
    [
      'a follower lists new data',
      true,
      (node) =>
        node.core.receivedBeat(
          { peer: peer(B, { term: 5 }), datums: [{ key: 'meta.b', timestamp: 9 }] } as never,
          1,
        ),
    ],
  ])(
    'delays its campaign only if a leader announced the data (situation: %s, starts a campaign: %s)',
    (_, may, happens) => {
      const node = startNode(
        { rules: 'nacos', random: () => 0.5, nacosDatums: [DATUM] },
        { ...IN_USE, term: TERM },
      );
      try {
        happens(node);
      } catch {}
      expect(campaigns(node)).toBe(may);
    },
  );

  test('warns once if the data is still missing after three more heartbeats', () => {
    const node = startNode({ rules: 'nacos', random: () => 0.5 }, { ...IN_USE, term: TERM });
    const warned = (at: number): readonly Output[] => {
      node.core.receivedBeat({ ...beat(B, TERM), datums: NAMED }, at);
      return node.core.takeOutputs().filter(({ type }) => type === 'nacosLacks');
    };
    const message = expect.stringMatching(/ 1 key.* b:1.*G@@a: .*did not return/);
    expect([1, 2, 3, 4, 5].map(warned)).toEqual([[], [], [], [{ type: 'nacosLacks', message }], []]);
  });

  test("adopts the leader's term only after catching up", () => {
    const node = startNode({ rules: 'nacos', random: () => 0.5 });
    const datums = ['a', 'b'].map((name) => ({ key: `meta.${name}`, timestamp: 1 }));
    node.core.receivedBeat({ ...beat(B, 5_000), datums }, 1);
    const terms = ['a', 'b'].map((name) => {
      const key = `com.alibaba.nacos.naming.domains.meta.${name}`;
      datumsOf(node).receivedDatums(5_000, { datums: [{ key, value, timestamp: 1 }] }, 2);
      return node.self.term;
    });
    expect(terms).toEqual([5, 5_000]);
  });

  test('splits a fetch in two after TOO_LARGE, but does not retry after TIMEOUT', () => {
    const [node] = behind('beat');
    const failed = (code: 'TOO_LARGE' | 'TIMEOUT', keys: readonly string[]) => {
      node.core.requestFailed(B, { type: 'nacosGet', keys }, new RaftError(code, ''), 2);
      return requests(node).map((request) => 'keys' in request && request.keys);
    };
    expect(failed('TOO_LARGE', ['1', '2', '3'])).toEqual([['1', '2'], ['3']]);
    expect(failed('TOO_LARGE', ['1', '2'])).toEqual([['1'], ['2']]);
    expect(failed('TOO_LARGE', ['1'])).toEqual([]);
    expect(failed('TIMEOUT', ['1', '2'])).toEqual([]);
  });

  test('splits an oversized fetch and retries it, at most 100 times per heartbeat', () => {
    const [node] = behind('beat');
    const again = (): readonly Output[] => {
      node.core.requestFailed(B, { type: 'nacosGet', keys: ['1', '2'] }, new RaftError('TOO_LARGE', ''), 2);
      return node.core.takeOutputs();
    };
    for (let time = 1; time <= 100; time++) expect(again()).toMatchObject([{ to: [B] }, { to: [B] }]);
    expect(again()).toEqual([]);
    node.core.receivedBeat(beat(B, TERM), 2);
    node.core.takeOutputs();
    expect(again()).toHaveLength(2);
  });
});

describe('NacosDatums', () => {
  test('is not created under the default rules', () => {
    expect(startNode().core.nacosDatums).toBeNull();
  });

  test('lists the stored keys in heartbeats in their abbreviated form', () => {
    const nacosDatums = [
      { key: KEY, value, timestamp: 7 },
      { key: LIST, value, timestamp: 8 },
    ];
    const node = startNode({ rules: 'nacos', nacosDatums });
    expect(datumsOf(node).beatKeys()).toEqual([
      { key: 'meta.public##G@@a', timestamp: 7 },
      { key: 'iplist.public##G@@a', timestamp: 8 },
    ]);
    expect(datumsOf(node).received({ keys: [LIST, 'x'] })).toEqual({ datums: [nacosDatums[1], null] });
    datumsOf(node).sendBeatOnly = true;
    expect(datumsOf(node).beatKeys()).toEqual([]);
  });
});

describe('when a failed Nacos publish is rolled back,', () => {
  const acknowledged = { key: KEY, value, timestamp: 1 };
  const successors = { key: KEY, value: { name: 'successor' }, timestamp: 2 };
  const heartbeat = { ...beat(B, 1_000), datums: [{ key: 'meta.public##G@@a', timestamp: 2 }] };

  function publishTwice() {
    const node = leader();
    const datums = datumsOf(node);
    datums.publish(KEY, value, ELECTED);
    datums.publish(KEY, { name: 'failed' }, ELECTED);
    const failed = datums.get(KEY)!;
    node.core.takeOutputs();
    return { node, datums, rollBack: () => datums.rollBack(failed, acknowledged, ELECTED) };
  }

  test('the leader replicates the previous value with a newer timestamp', () => {
    const { node, rollBack } = publishTwice();
    rollBack();
    expect(node.self.term).toBe(206);
    expect(requests(node)).toMatchObject([{ type: 'nacosCommit', datum: { value, timestamp: 3 } }]);
  });

  test.each(['before', 'after'])(
    "the node still fetches the next leader's write (rollback: %s the node steps down)",
    (when) => {
      const { node, datums, rollBack } = publishTwice();
      if (when === 'after') node.core.receivedBeat(heartbeat, ELECTED);
      rollBack();
      node.core.takeOutputs();
      node.core.receivedBeat(heartbeat, ELECTED);
      expect(requests(node)).toContainEqual(expect.objectContaining({ type: 'nacosGet', keys: [KEY] }));
      datums.receivedDatums(1_000, { datums: [successors] }, ELECTED);
      expect(datums.get(KEY)).toEqual(successors);
      node.core.receivedBeat(heartbeat, ELECTED);
      expect(types(node.core.takeOutputs())).not.toContain('nacosGet');
    },
  );

  test('the node keeps a value that the next leader has sent in the meantime', () => {
    const { node, datums, rollBack } = publishTwice();
    node.core.receivedBeat(heartbeat, ELECTED);
    datums.receivedCommit({ datum: successors, source: leaderOf(B, 1_000) }, ELECTED);
    rollBack();
    expect(datums.get(KEY)).toEqual(successors);
  });
});
