import { describe, expect, test } from 'vitest';
import { agreementOf, type Finding } from '../../../src/runtime/gate/agreement.ts';

/** Builds the `state` reply of a node that follows `leader`. */
function answer(ip: string, leader: string | null, term = 3, rejoining = false): Finding {
  const state = leader === ip ? 'LEADER' : 'FOLLOWER';
  return {
    url: `http://${ip}`,
    view: { ip, state, term, leader, isLeader: leader === ip, rejoining, votes: true, members: [] },
  };
}

describe('agreementOf(), which compares the status of all nodes,', () => {
  test('reports no problems when all nodes name the same leader and term', () => {
    expect(agreementOf([answer('a', 'a'), answer('b', 'a'), answer('c', 'a')])).toEqual({
      leader: { ip: 'a', term: 3 },
      problems: [],
      health: null,
    });
  });

  test('reports an unreachable node as a problem, and still returns the leader', () => {
    const silent = { url: 'http://c', view: null, problem: 'connect ECONNREFUSED' };
    expect(agreementOf([answer('a', 'a'), answer('b', 'a'), silent])).toEqual({
      leader: { ip: 'a', term: 3 },
      problems: ['http://c: connect ECONNREFUSED'],
      health: null,
    });
  });

  test('reports one problem per node when no node knows a leader', () => {
    expect(agreementOf([answer('a', null), answer('b', null, 3, true)])).toEqual({
      leader: null,
      problems: ['a has no leader', expect.stringMatching(/^b has no leader.*store is empty/)],
      health: null,
    });
  });

  test.each([
    ['no node claims', false],
    ['several nodes claim', true],
  ])('uses the most up-to-date health report when %s leadership', (_name, leads) => {
    const holding = (ip: string, seq: number) => {
      const { url, view } = answer(ip, leads ? ip : null);
      return { url, view: { ...view, revision: { term: 1, seq }, health: { text: ip } } } as Finding;
    };
    expect(agreementOf([holding('a', 2), holding('b', 11), holding('c', 11)]).health).toEqual({
      text: 'b',
    });
  });

  test("prefers a member's health report to that of a removed node with the same data", () => {
    const reporting = (ip: string) => {
      const { url, view } = answer(ip, null);
      return { url, view: { ...view, votes: ip === 'b', health: { text: ip } } } as Finding;
    };
    expect(agreementOf([reporting('a'), reporting('b')]).health).toEqual({ text: 'b' });
  });

  test('returns the leader even if one node reports no leader', () => {
    const { leader, problems } = agreementOf([answer('a', 'a'), answer('b', null, 2)]);
    expect([leader, problems]).toEqual([{ ip: 'a', term: 3 }, ['b has no leader']]);
  });

  test('quotes the health report of a node that is missing from the membership', () => {
    const { url, view } = answer('b', null);
    const outsider = { url, view: { ...view, health: { text: 'a has lost its store' } } } as Finding;
    expect(agreementOf([answer('a', 'a'), outsider]).problems).toEqual(['b: a has lost its store']);
  });

  test.each([
    ['report different leaders', answer('b', 'b')],
    ['report different terms', answer('b', 'a', 4)],
  ])('returns no leader when the nodes %s', (_, other) => {
    const { leader, problems } = agreementOf([answer('a', 'a'), other]);
    expect(leader).toBeNull();
    expect(problems).toEqual([
      expect.stringMatching(/^nodes disagree on the leader: a in term 3, . in term \d$/),
    ]);
  });
});
