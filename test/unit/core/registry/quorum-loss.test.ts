import { describe, expect, test } from 'vitest';
import { NO_DATA } from '../../../../src/core/registry/datum.ts';
import {
  decodeMembers,
  encodeMembers,
  MEMBERS_KEY,
  type MemberChange,
} from '../../../../src/core/registry/members.ts';
import { NO_REVISION } from '../../../../src/core/revision.ts';
import { recover } from '../../../../src/runtime/store/recovery.ts';
import type { Stored } from '../../../../src/runtime/store/store.ts';
import { A, B, C, CoreCluster, D, E, H, IN_USE, L } from '../../../support/core/cluster.ts';
import { ABC, contents, datumsOf, formatResult, LIMITS } from '../../../support/core/registry.ts';

const ABCDE = [A, B, C, D, E];
/** The wall-clock time of the recovery. */
const NOW = 1_800_000_000_000;

function write(cluster: CoreCluster, key: string, value: string | null): void {
  const [leader = ''] = cluster.leaders;
  const id = cluster.write(leader, { key, value: value === null ? null : JSON.stringify(value) });
  cluster.runUntil(() => cluster.node(leader).answers.has(id));
  expect(formatResult(cluster.node(leader).answers.get(id))).toMatch(/^ok/);
}

function change(cluster: CoreCluster, what: MemberChange): string {
  const [leader = ''] = cluster.leaders;
  const { core, answers, self } = cluster.node(leader);
  core.changeMembers({ id: -1, change: what, term: self.term }, cluster.now);
  cluster.runOutputs(leader);
  cluster.runUntil(() => answers.has(-1));
  const outcome = formatResult(answers.get(-1));
  answers.delete(-1);
  return outcome;
}

/**
 * Runs quorum-loss recovery for the node `ip` on the store contents `stored`, and returns the new contents.
 */
function recovered(ip: string, stored: Stored | null): Stored {
  if (stored === null) throw new Error('the store was empty');
  const { state, base } = recover(ip, stored, NOW, stored.data);
  return base === undefined ? state : { ...state, data: { base, tail: [] } };
}

/**
 * Starts a cluster and passes it to the callback `before`. Afterwards, this function permanently kills the
 * nodes in `lost`.
 */
function without(
  members: readonly string[],
  lost: readonly string[],
  before: (cluster: CoreCluster) => void,
): CoreCluster {
  const cluster = new CoreCluster(members, { registry: LIMITS });
  cluster.elect();
  before(cluster);
  for (const ip of lost) cluster.kill(ip);
  cluster.run(2 * L);
  return cluster;
}

describe('the survivor of a quorum loss', () => {
  const left = () => without(ABC, [B, C], (cluster) => write(cluster, 'k', 'kept'));

  test('cannot become the leader without a recovery, even after a restart', () => {
    const cluster = left();
    for (let start = 0; start < 3; start++) {
      cluster.restart(A);
      cluster.run(20 * L);
      expect([cluster.leaders, cluster.node(A).self.term]).toEqual([[], 1]);
    }
  });

  test('keeps its data and accepts writes as the only member after recovery', () => {
    const cluster = left();
    cluster.start(A, recovered(A, cluster.kill(A)));
    cluster.elect();
    write(cluster, 'more', 'written');
    const { k, more } = contents(cluster.node(A));
    expect([k, more]).toEqual([
      expect.stringMatching(/^kept@/),
      `written@${datumsOf(cluster.node(A)).stampFloor + 1}`,
    ]);
    expect(cluster.node(A).core.peers.members.map(({ ip }) => ip)).toEqual([A]);
  });

  test('keeps uncommitted batches during recovery, because clients may have seen those writes succeed', () => {
    const cluster = without(ABC, [], () => {});
    const [leader = ''] = cluster.leaders;
    const follower = leader === A ? B : A;
    cluster.drops = (from, _to, request) => request.type === 'beat' && from !== leader;
    const id = cluster.write(leader, { key: 'k', value: '"told"' });
    cluster.runUntil(
      () => cluster.node(leader).answers.has(id) || datumsOf(cluster.node(follower)).last.seq > 1,
    );
    expect(contents(cluster.node(follower))).toEqual({});
    const { data } = recovered(follower, cluster.kill(follower));
    expect(data?.base.datums.get('k')?.value).toBe('"told"');
  });

  test('can be recovered as a voter even if it was an observer', () => {
    const members = [{ ip: A, observer: true, priority: 0 }, B, C];
    const cluster = new CoreCluster(members, { registry: LIMITS });
    cluster.elect();
    write(cluster, 'k', 'kept');
    cluster.run(L);
    const stored = recovered(A, cluster.kill(A));
    for (const ip of [B, C]) cluster.kill(ip);
    cluster.start(A, stored);
    cluster.elect();
    expect(contents(cluster.node(A))).toEqual({ k: expect.stringMatching(/^kept@/) });
  });
});

test('recovery from a quorum loss skips every term, revision and timestamp that the lost nodes could have used', () => {
  const cluster = without(ABC, [B, C], (it) => {
    write(it, 'k', 'kept');
    write(it, 'gone', 'x');
    write(it, 'gone', null);
  });
  const stored = cluster.kill(A);
  const after = recovered(A, stored);
  expect(after.term).toBe(NOW);
  const { base } = after.data ?? {};
  const stamps = [
    base?.stampFloor ?? 0,
    ...[...(base?.datums.values() ?? [])].map(({ timestamp }) => timestamp),
  ];
  for (const number of [base?.revision.seq ?? 0, ...stamps]) expect(number).toBeGreaterThan(1e12);
  expect(base?.revision.term).toBe(after.term);
});

test('repeated recovery from a quorum loss always raises the term, even if the clock was set back', () => {
  const lost = { term: 9, voteFor: B, promisedMs: 500 };
  const once = recover(A, lost, NOW).state;
  const again = recover(A, { ...once, term: once.term + 50 }, NOW + 10_000).state;
  const other = recover(B, lost, NOW + 20_000).state;
  const backwards = recover(A, again, 1_000).state;
  for (const [before, after] of [
    [once, again],
    [again, other],
    [again, backwards],
  ] as const)
    expect(after.term).toBeGreaterThan(before.term + 1_000);
});

test('successive recoveries from a quorum loss never reuse timestamps or revisions', () => {
  const revision = { term: 3, seq: 8 };
  const datums = new Map([['k', { key: 'k', value: '1', timestamp: 5, revision }]]);
  const data = { base: { revision, stampFloor: 2, datums }, tail: [] };
  const [first, second] = [NOW, NOW + 60_000].map((now) => {
    const { base } = recover(A, { term: 3, voteFor: B, promisedMs: 500 }, now, data);
    return [base?.datums.get('k')?.timestamp, base?.revision.seq, base?.stampFloor];
  });
  for (const [at, number] of (second ?? []).entries())
    expect(number).toBeGreaterThan((first?.[at] ?? 0) + 1_000_000);
});

test('on a node without a registry, recovery from a quorum loss changes only the term and the vote', () => {
  const state = { term: 7, voteFor: 'b:1', promisedMs: 500 };
  expect(recover(A, state, NOW)).toEqual({ state: { term: NOW, voteFor: A, promisedMs: 500 } });
});

test('when a learner with no data recovers from a quorum loss, it becomes the only member', () => {
  const { state, base } = recover(A, { term: 7, voteFor: 'b:1', promisedMs: 500, learner: 3 }, NOW);
  expect(state).toEqual({ term: NOW, voteFor: A, promisedMs: 500 });
  expect(decodeMembers(base?.datums.get(MEMBERS_KEY)?.value ?? '')).toEqual([
    { ip: A, priority: 1, observer: false },
  ]);
});

test('recovery from a quorum loss makes the node the only member, even if no member list is stored', () => {
  const { base } = recover(A, { term: 7, voteFor: null, promisedMs: 500 }, NOW, NO_DATA);
  const members = decodeMembers(base?.datums.get(MEMBERS_KEY)?.value ?? '');
  expect(members).toEqual([{ ip: A, priority: 1, observer: false }]);
});

test("recovery from a quorum loss preserves the node's priority", () => {
  const members = [B, A].map((ip, at) => ({ ip, priority: 5 + at, observer: false }));
  const list = { key: MEMBERS_KEY, value: encodeMembers(members), timestamp: 1, revision: NO_REVISION };
  const { base } = recover(A, IN_USE, NOW, {
    ...NO_DATA,
    base: { ...NO_DATA.base, datums: new Map([[MEMBERS_KEY, list]]) },
  });
  expect(decodeMembers(base?.datums.get(MEMBERS_KEY)?.value ?? '')).toEqual([members[1]]);
});

test('after recovery from a quorum loss, a rejoining node adopts the recovered data, even if its own is newer', () => {
  const cluster = without(ABCDE, [C, D, E], (it) => {
    write(it, 'k', 'old');
    it.run(L);
    it.isolate(A);
    it.run(2 * L);
    it.elect();
    for (let at = 0; at < 50; at++) write(it, 'k', `new ${at}`);
    write(it, 'only there', 'x');
    it.run(L);
  });
  cluster.heal();
  cluster.start(A, recovered(A, cluster.kill(A)));
  cluster.elect();
  expect(cluster.leaders).toEqual([A]);
  expect(change(cluster, { action: 'add', ip: B })).toMatch(/^ok/);
  cluster.run(5 * L);
  expect(contents(cluster.node(B))).toEqual(contents(cluster.node(A)));
  expect(contents(cluster.node(B))).toEqual({ k: expect.stringMatching(/^old@/) });
  expect(change(cluster, { action: 'promote', ip: B })).toMatch(/^ok/);
  write(cluster, 'k', 'next');
  cluster.run(H);
  expect(datumsOf(cluster.node(B)).last).toEqual(datumsOf(cluster.node(A)).last);
});
