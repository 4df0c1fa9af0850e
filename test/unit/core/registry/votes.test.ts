import { describe, expect, test } from 'vitest';
import { A, B, C, CoreCluster, H, L, peer } from '../../../support/core/cluster.ts';
import { contents, disk, LIMITS, RegistryFixture, rev } from '../../../support/core/registry.ts';

function asked(last: string, preVote: boolean, tail = '1/1 2/2'): boolean {
  const fixture = new RegistryFixture({ stored: disk(2, tail) });
  const vote = {
    peer: peer(B, { state: 'CANDIDATE', term: 3, voteFor: B }),
    revision: rev(last),
    ...(preVote ? { preVote, round: 1 } : {}),
  };
  return fixture.input(() => fixture.node.core.receivedVote(vote, fixture.cluster.now)).granted;
}

describe.each([
  { what: 'a vote', preVote: false },
  { what: 'a pre-vote', preVote: true },
])('$what', ({ preVote }) => {
  test.each([
    { last: '2/2', granted: true, why: 'is equally up to date' },
    { last: '2/3', granted: true, why: 'is longer' },
    { last: '3/1', granted: true, why: 'is shorter but ends in a higher term' },
    { last: '2/1', granted: false, why: 'is shorter' },
    { last: '1/9', granted: false, why: 'is longer but ends in a lower term' },
  ])("requires an up-to-date log (the candidate's log $why; granted: $granted)", ({ last, granted }) => {
    expect(asked(last, preVote)).toBe(granted);
  });

  test("is denied to a candidate whose log lacks the voter's uncommitted batches", () => {
    expect(asked('1/1', preVote)).toBe(false);
  });

  test("is requested in a message that includes the candidate's last log revision", () => {
    const fixture = new RegistryFixture({ stored: disk(2, '1/1 2/2') });
    fixture.elect();
    const votes = fixture.requests('vote').filter((vote) => (vote.preVote === true) === preVote);
    expect(votes[0]?.revision).toEqual(rev('2/2'));
  });
});

describe('elections', () => {
  test('a node that lacks an acknowledged write loses the election, even with the highest priority', () => {
    const cluster = new CoreCluster([A, B, { ip: C, priority: 5 }], { registry: LIMITS });
    cluster.isolate(C);
    const first = cluster.elect();
    const id = cluster.write(first, { key: 'k', value: '1' });
    cluster.run(H);
    expect(cluster.node(first).answers.get(id)).toMatchObject({ timestamp: 1 });
    cluster.heal();
    cluster.kill(first);
    cluster.cut(first, C);
    cluster.runUntil(() => cluster.leaders.length > 0);
    expect(cluster.leaders).not.toContain(C);
    cluster.run(L);
    expect(contents(cluster.node(C))).toEqual({ k: '1@1' });
  });

  test('an acknowledged write survives successive leader failures', () => {
    const cluster = new CoreCluster([A, B, C], { registry: LIMITS });
    for (let number = 1; number <= 5; number++) {
      cluster.runUntil(() => cluster.leaders.length > 0);
      const first = cluster.leaders[0] as string;
      const id = cluster.write(first, { key: `k${number}`, value: '1' });
      cluster.runUntil(() => cluster.node(first).answers.has(id));
      cluster.restart(first);
      cluster.run(2 * L);
    }
    cluster.run(2 * L);
    for (const node of cluster.nodes.values()) expect(Object.keys(contents(node))).toHaveLength(5);
  });

  test('a leader that resigns picks the most up-to-date voter as its successor', () => {
    const fixture = new RegistryFixture();
    fixture.lead();
    fixture.ack(C, '2/1');
    fixture.cluster.run(1);
    fixture.ack(B);
    expect(fixture.input(() => fixture.node.core.resign(fixture.cluster.now))).toBe(C);
  });
});
