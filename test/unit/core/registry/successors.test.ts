import { describe, expect, test } from 'vitest';
import { allowedSuccessors, electableVoters, preferredSuccessors } from '../../../../src/core/successors.ts';
import { A, B, C, peer } from '../../../support/core/cluster.ts';
import { RegistryFixture } from '../../../support/core/registry.ts';

test.each([
  ['the successor is the voter with the whole log', {}, B],
  ['the successor is a lagging voter if only a learner has the whole log', { learner: 7 }, C],
])('%s', (_, fields, successor) => {
  const leader = new RegistryFixture();
  const term = leader.lead();
  const { now } = leader.cluster;
  const { last } = leader.datums;
  const data = { ok: true, match: last, base: last, last };
  const reply = { ...peer(B, { term }), requestTerm: term, sentAt: now, data, ...fields };
  const core = leader.cluster.core(A);
  leader.input(() => core.receivedBeatReply(B, reply, now));
  expect(core.progressOf(B)?.seq).toBe(leader.datums.last.seq);
  expect(core.successor()).toBe(successor);
});

describe('if both voters have answered the latest heartbeat,', () => {
  /** Only the voters in `upToDate` have the whole log. `fields` are added to the reply of B. */
  function leaderWith(upToDate: readonly string[], fields: object = {}) {
    const leader = new RegistryFixture();
    const term = leader.lead();
    const { now } = leader.cluster;
    const { last } = leader.datums;
    const core = leader.cluster.core(A);
    for (const ip of [B, C]) {
      const data = upToDate.includes(ip) && { data: { ok: true, match: last, base: last, last } };
      const reply = {
        ...peer(ip, { term }),
        requestTerm: term,
        sentAt: now,
        ...data,
        ...(ip === B && fields),
      };
      leader.input(() => core.receivedBeatReply(ip, reply, now));
    }
    return core;
  }

  test('one that lacks a batch is ranked last, and is ready only if it may catch up', () => {
    const core = leaderWith([C]);
    expect(electableVoters(core)).toEqual([C, B]);
    expect(preferredSuccessors(core)).toEqual([C]);
    expect(preferredSuccessors(core, true)).toEqual([C, B]);
  });

  test('a learner is never ready', () => {
    expect(allowedSuccessors(leaderWith([B, C], { learner: 7 }))).toEqual([C]);
  });

  test('one with a job fault is allowed only if no other is a candidate', () => {
    const core = leaderWith([B, C], { jobFault: true });
    expect(allowedSuccessors(core)).toEqual([C]);
    expect(allowedSuccessors(core, { isCandidate: (ip) => ip === B })).toEqual([B]);
  });
});
