import { expect, test } from 'vitest';
import { resolveTiming } from '../../../../src/core/timing.ts';
import { PeerPoller } from '../../../../src/runtime/health/peer-poller.ts';
import { B, L, TIMING } from '../../../support/constants.ts';
import { World } from '../../../support/virtual/time.ts';

function setUp(request: () => Promise<unknown>) {
  const world = new World();
  const clock = world.host();
  const transport = { start: async () => {}, stop: async () => {}, request };
  return { world, clock, poller: new PeerPoller({ transport, clock, timing: resolveTiming(TIMING) }) };
}

test('a failed poll tells how long ago the failures began', async () => {
  const { world, poller } = setUp(() => Promise.reject(new Error('ECONNREFUSED')));
  for (const _poll of ['first', 'second']) {
    await poller.poll(B);
    await world.advance(L);
  }
  expect(poller.resultOf(B)?.problem).toMatchObject({ code: 'UNREACHABLE', sinceMs: 2 * L });
});

test('the result of an old poll is not used', async () => {
  const { world, poller } = setUp(async () => ({ ip: B, rejoining: false, votes: true, members: [] }));
  await poller.poll(B);
  await world.advance(2 * L);
  expect(poller.resultOf(B)?.status?.ip).toBe(B);
  await world.advance(L);
  expect(poller.resultOf(B)).toBeNull();
});

test('stop() leaves no timer behind for a pending poll', () => {
  const { clock, poller } = setUp(() => new Promise(() => {}));
  void poller.poll(B);
  poller.stop();
  expect(clock.timers).toBe(0);
});
