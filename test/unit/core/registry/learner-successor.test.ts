import { expect, test } from 'vitest';
import { A, B, C, peer } from '../../../support/core/cluster.js';
import { RegistryFixture } from '../../../support/core/registry.js';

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
