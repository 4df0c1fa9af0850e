import { describe, expect, test } from 'vitest';
import { JobFailover } from '../../../src/runtime/jobs/job-failover.js';
import { isGoodRun, Turns } from '../../../src/runtime/jobs/turns.js';
import { A, B, C, L } from '../../support/constants.js';
import { FakeOwner } from '../../support/jobs/fake-owner.js';

const D = 'd:1';
const { timing } = new FakeOwner().options;

function newFailover() {
  const owner = new FakeOwner();
  return { owner, world: owner.world, failover: new JobFailover(owner, owner.options) };
}

test.each([
  { failedAfter: 0, needs: 20 },
  { failedAfter: 30, needs: 60 },
  { failedAfter: 1_000, needs: 600 },
])(
  'if a job failed $failedAfter s into a run, its next run must last more than $needs s to count as successful',
  ({ failedAfter, needs }) => {
    const results = [needs * L, needs * L + 1].map((ms) => isGoodRun(ms, failedAfter * L, timing));
    expect(results).toEqual([false, true]);
  },
);

describe('a failover round, in which each node tries a failing job once,', () => {
  const takenIn = (turns: Turns) => [A, B, C].filter((ip) => turns.has(ip));

  test.each([
    ['continues after a peer has led briefly', B, 20 * L, [A, B, C]],
    ['starts over after a peer has led for a long time', B, 21 * L, [C]],
    [
      'continues after this node has led for a long time, because this node knows whether its own job succeeded',
      A,
      21 * L,
      [A, C],
    ],
  ])('%s', (_, previous, ledMs, taken) => {
    const turns = new Turns(A, timing);
    turns.onFailure(0, true);
    turns.onLeader(previous, 100 * L);
    turns.onLeader(C, 100 * L + ledMs);
    expect(takenIn(turns)).toEqual(taken);
  });

  test.each([
    ['starts over when the job fails for the first time since its last success', true, [A]],
    ['continues when the job fails again', false, [A, B]],
  ])('%s', (_, isFirst, taken) => {
    const turns = new Turns(A, timing);
    turns.onLeader(B, 0);
    turns.onFailure(0, isFirst);
    expect(takenIn(turns)).toEqual(taken);
  });
});

describe('the successor of a leader whose job has failed', () => {
  test('is the peer that has gone longest without being the leader', () => {
    const { owner, failover } = newFailover();
    owner.successors = [B, C, D];
    for (const ip of [B, C, D, B, A]) failover.onLeader(ip);
    for (let count = 0; count < 4; count++) void failover.transfer(owner);
    expect(owner.transfers).toEqual([C, D, B, C]);
  });

  test('is a peer without a job fault, even if that peer was the leader more recently than the others', () => {
    const { owner, failover } = newFailover();
    for (const ip of [B, A, C]) failover.onLeader(ip);
    owner.peersWithFault.add(B);
    void failover.transfer(owner);
    expect(owner.transfers).toEqual([C]);
  });

  test('is a peer that has restarted since it last led, rather than a peer on which the job still fails', () => {
    const { owner, failover } = newFailover();
    for (const ip of [B, C, A]) failover.onLeader(ip);
    owner.peersWithFailedJob.add(B);
    void failover.transfer(owner);
    expect(owner.transfers).toEqual([C]);
  });
});

describe('a failover for a job with the `retry` option', () => {
  test('is skipped if every peer has already tried the job and failed', () => {
    const { owner, failover } = newFailover();
    for (const ip of [B, C]) {
      expect(failover.tryBegin(owner)).toBe(true);
      failover.onLeader(ip);
      owner.peersWithFailedJob.add(ip);
    }
    expect(failover.tryBegin(owner)).toBe(false);
  });

  test.each([
    [100, 4 * L],
    [5 * L, 60 * L],
  ])('that took %i ms is followed by a cooldown of %i ms', async (tookMs, cooldownMs) => {
    const { owner, world, failover } = newFailover();
    failover.tryBegin(owner);
    await world.advance(tookMs);
    failover.onLeader(B);
    await world.advance(cooldownMs - 1);
    expect(failover.tryBegin(owner)).toBe(false);
    await world.advance(1);
    expect(failover.tryBegin(owner)).toBe(true);
  });
});

describe('a re-elected leader whose job failed without the `retry` option', () => {
  test('hands over after one election timeout, and then at intervals of 20, 40 and 80 election timeouts', async () => {
    const { owner, world, failover } = newFailover();
    failover.onLeader(A);
    const times: number[] = [];
    for (let timeouts = 0; timeouts <= 141; timeouts++, await world.advance(L))
      if (failover.tryRepeat(owner)) times.push(timeouts);
    expect(times).toEqual([1, 21, 61, 141]);
  });

  test('skips the backoff between handovers if the job has failed again', async () => {
    const { owner, world, failover } = newFailover();
    failover.onLeader(A);
    await world.advance(L);
    failover.tryRepeat(owner);
    failover.resetRepeats();
    expect(failover.tryRepeat(owner)).toBe(true);
  });

  test('stays the leader while no peer is live', async () => {
    const { owner, world, failover } = newFailover();
    owner.successors = [];
    await world.advance(L);
    expect(failover.tryRepeat(owner)).toBe(false);
  });
});
