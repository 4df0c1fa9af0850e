import { describe, expect, test } from 'vitest';
import { JobFailover } from '../../../src/runtime/jobs/job-failover.ts';
import { isGoodRun, Turns } from '../../../src/runtime/jobs/turns.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { FakeOwner } from '../../support/jobs/fake-owner.ts';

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
  'if a job fails after $failedAfter s, its next run must outlast $needs s to count as a success',
  ({ failedAfter, needs }) => {
    const results = [needs * L, needs * L + 1].map((ms) => isGoodRun(ms, failedAfter * L, timing));
    expect(results).toEqual([false, true]);
  },
);

describe('when a failing job is tried on one node after another', () => {
  const takenIn = (turns: Turns) => [A, B, C].filter((ip) => turns.has(ip));

  test.each([
    ['a peer that leads only briefly does not reset the record of attempts', B, 20 * L, [A, B, C]],
    ['a peer that leads for a long time resets the record of attempts', B, 21 * L, [C]],
    ['the local node keeps its record of attempts, even if it leads for a long time', A, 21 * L, [A, C]],
  ])('%s', (_, previous, ledMs, taken) => {
    const turns = new Turns(A, timing);
    turns.onFailure(0, true);
    turns.onLeader(previous, 100 * L);
    turns.onLeader(C, 100 * L + ledMs);
    expect(takenIn(turns)).toEqual(taken);
  });

  test.each([
    ['if the job succeeds and later fails, the record of attempts is reset', true, [A]],
    ['a repeated failure does not reset the record of attempts', false, [A, B]],
  ])('%s', (_, isFirst, taken) => {
    const turns = new Turns(A, timing);
    turns.onLeader(B, 0);
    turns.onFailure(0, isFirst);
    expect(takenIn(turns)).toEqual(taken);
  });

  test.each([
    ['a one-way handover to the local node counts as an attempt by the peer', A, true, [A, B]],
    ['an ordinary handover after a long leadership does not', A, undefined, [A]],
    ['a one-way handover to another node does not', C, true, [C]],
  ])('%s', (_, successor, isOneWay, taken) => {
    const turns = new Turns(A, timing);
    turns.onLeader(B, 0);
    turns.onLeader(successor, 21 * L, isOneWay);
    expect([takenIn(turns), turns.hasFailingPeer]).toEqual([taken, taken.includes(B)]);
  });
});

test.each([
  [21, true, true],
  [20, true, false],
  [21, false, false],
])('a failure after %i s (the first in a row: %s) ends a good run: %s', (seconds, isFirst, expected) => {
  const turns = new Turns(A, timing);
  turns.onFailure(seconds * L, isFirst);
  expect(turns.hasFailedAfterGoodRun).toBe(expected);
});

test.each([
  { failedAfter: 0, led: 21, hasTried: false },
  { failedAfter: 30, led: 600, hasTried: true },
  { failedAfter: 30, led: 601, hasTried: false },
])(
  'after a failure that took $failedAfter s, an arbiter that led for $led s has tried the job: $hasTried',
  ({ failedAfter, led, hasTried }) => {
    const turns = new Turns(A, timing);
    turns.onFailure(failedAfter * L, true);
    for (const seconds of [0, led, led + 1]) turns.onLeader(B, seconds * L);
    expect(turns.has(B)).toBe(hasTried);
  },
);

describe('after a job has failed on the leader', () => {
  test('leadership moves to the peer that led least recently', () => {
    const { owner, failover } = newFailover();
    owner.successors = [B, C, D];
    for (const ip of [B, C, D, B, A]) failover.onLeader(ip);
    for (let count = 0; count < 4; count++) void failover.transfer(owner);
    expect(owner.transfers).toEqual([C, D, B, C]);
  });

  test('the leader prefers a restarted peer to a peer where the job still fails', () => {
    const { owner, failover } = newFailover();
    for (const ip of [B, C, A]) failover.onLeader(ip);
    owner.peersWithFailedJob.add(B);
    void failover.transfer(owner);
    expect(owner.transfers).toEqual([C]);
  });
});

describe('after a job with `retry` has failed', () => {
  test('there is no further failover once the job has failed on every peer', () => {
    const { owner, failover } = newFailover();
    for (const ip of [B, C]) {
      expect(failover.tryBegin(owner)).toBe(true);
      failover.onLeader(ip);
      owner.peersWithFailedJob.add(ip);
    }
    expect(failover.tryBegin(owner)).toBe(false);
  });

  test.each([
    [50, 2 * L],
    [100, 4 * L],
    [200, 4 * L],
    [250, 10 * L],
    [5 * L, 60 * L],
  ])('a failover that takes %i ms blocks the next failover for %i ms', async (tookMs, cooldownMs) => {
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

describe('when a node with a failed job (no `retry` option) is re-elected', () => {
  /** Returns the times of the handovers within the next `count` election timeouts. */
  async function repeats(
    { owner, world, failover }: ReturnType<typeof newFailover>,
    count: number,
    isIdle: boolean,
  ) {
    failover.onLeader(A);
    const times: number[] = [];
    for (let timeouts = 0; timeouts <= count; timeouts++, await world.advance(L))
      if (failover.tryRepeat(owner, isIdle)) times.push(timeouts);
    return times;
  }

  test.each(['peersWithFault', 'peersWithFailedJob'] as const)(
    'the wait between handovers doubles if all peers are %s',
    async (set) => {
      const setup = newFailover();
      setup.owner[set].add(B).add(C);
      expect(await repeats(setup, 141, true)).toEqual([1, 21, 61, 141]);
    },
  );

  test('the wait is at most 40 election timeouts while one peer is healthy', async () => {
    const setup = newFailover();
    setup.owner.peersWithFailedJob.add(B);
    expect(await repeats(setup, 141, true)).toEqual([1, 21, 61, 101, 141]);
  });

  test.each([
    [599, [1]],
    [600, [1, 81]],
  ])(
    'the wait doubles if it interrupts other work, until leadership stays away for 600 s (away: %i s)',
    async (away, times) => {
      const setup = newFailover();
      expect(await repeats(setup, 141, false)).toEqual([1, 21, 61, 141]);
      for (const ip of [B, C]) {
        setup.failover.onLeader(ip);
        await setup.world.advance((away * L) / 2);
      }
      expect(await repeats(setup, 100, false)).toEqual(times);
    },
  );

  test.each([
    [false, 6],
    [true, 5],
  ])('another job counts as such work (registered: %s)', async (hasOtherJob, transfers) => {
    const owner = new FakeOwner();
    if (hasOtherJob) void owner.runner.whileLeader(() => {});
    owner.runner.whileLeader(() => Promise.reject(new Error('no spool')), { retry: false }).catch(() => {});
    for (let timeouts = 0; timeouts < 170; timeouts++, await owner.world.advance(L))
      if (!owner.hasLease) owner.elect();
    expect(owner.transfers).toHaveLength(transfers);
  });

  test('another job failure resets the backoff between handovers', async () => {
    const { owner, world, failover } = newFailover();
    failover.onLeader(A);
    await world.advance(L);
    failover.tryRepeat(owner, true);
    failover.resetRepeats();
    expect(failover.tryRepeat(owner, true)).toBe(true);
  });

  test('the node stays the leader while all peers are down', async () => {
    const { owner, world, failover } = newFailover();
    owner.successors = [];
    await world.advance(L);
    expect(failover.tryRepeat(owner, true)).toBe(false);
  });
});

test.each([
  { peers: [B, C], failed: [B, C], isEverywhere: true },
  { peers: [B, C], failed: [B], isEverywhere: false },
  { peers: [], failed: [], isEverywhere: false },
])(
  'with the peers $peers, a failure on $failed counts as everywhere: $isEverywhere',
  ({ peers, failed, isEverywhere }) => {
    const { owner, failover } = newFailover();
    owner.successors = peers;
    for (const ip of failed) {
      failover.onLeader(ip);
      owner.peersWithFailedJob.add(ip);
    }
    expect(failover.hasFailedEverywhere(owner)).toBe(isEverywhere);
  },
);

test('a new leader waits for an unheard voter only until its request would time out', async () => {
  const { owner, world, failover } = newFailover();
  owner.elect();
  owner.hasUnheardVoter = () => true;
  owner.peersWithFault.add(B).add(C);
  failover.onLeader(A);
  void failover.transfer(owner);
  await world.advance(0.9 * timing.requestTimeoutMs);
  expect(owner.transfers).toHaveLength(0);
  await world.advance(0.2 * timing.requestTimeoutMs);
  expect(owner.transfers).toHaveLength(1);
});
