import { expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { FakeOwner } from '../../support/jobs/fake-owner.ts';

test.each([
  ['an idle schedule lets the handovers keep their pace', null, 6],
  ['a scheduled run in progress makes the handovers ever rarer', { since: 0, isCritical: false }, 5],
])('after a job without retry has failed, %s', async (_, attempt, transfers) => {
  const owner = new FakeOwner();
  void owner.runner.runTask(undefined, () => ({
    subject: 'a schedule',
    run: () => new Promise(() => {}),
    update() {},
    close() {},
    fault: () => null,
    runningAttempt: () => attempt,
  }));
  owner.runner.whileLeader(() => Promise.reject(new Error('no spool')), { retry: false }).catch(() => {});
  for (let timeouts = 0; timeouts < 170; timeouts++, await owner.world.advance(L))
    if (!owner.hasLease) owner.elect();
  expect(owner.transfers).toHaveLength(transfers);
});
