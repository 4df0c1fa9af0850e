import { RaftError, type RaftErrorCode } from 'raftbeat';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { NodeDriver } from '../../../src/node/driver.ts';
import { LeaderWait } from '../../../src/node/registry/leader-wait.ts';
import { RunQueue } from '../../../src/node/registry/run-queue.ts';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { B, L } from '../../support/constants.ts';
import { World } from '../../support/virtual/time.ts';

/** A follower whose calls stay pending until the test answers them. */
function follower() {
  const world = new World();
  const peers = { isApplicationLeader: false, leader: { ip: B, term: 1 } as object | null };
  const options = { clock: world.host(), timing: { leaderTimeoutMs: L } };
  const wait = new LeaderWait({
    isRunning: true,
    core: { peers },
    foundLeader: null,
    options,
  } as unknown as NodeDriver);
  const run = { holdsLease: () => true, hasSucceeded: false };
  const sent: number[] = [];
  const pending = new Map<number, PromiseWithResolvers<string>>();
  const outcomes = new Map<number, string>();
  const call = (id: number, kind: 'read' | 'write' = 'write') => {
    const send = () => {
      sent.push(id);
      return pending.set(id, Promise.withResolvers()).get(id)!.promise;
    };
    void wait
      .call(run, kind, send)
      .catch(({ code }) => code)
      .then((outcome) => outcomes.set(id, outcome));
  };
  const answer = (id: number, outcome: RaftErrorCode | 'done') => {
    if (outcome === 'done') pending.get(id)?.resolve(outcome);
    else pending.get(id)?.reject(new RaftError(outcome, outcome));
    pending.delete(id);
    return world.advance(0);
  };
  const elect = (term: number | null) => {
    peers.leader = term === null ? null : { ip: B, term };
    wait.update();
  };
  return { world, wait, sent, pending, outcomes, call, answer, elect };
}

test.each([
  ['write', 'NO_LEADER', true],
  ['write', 'NOT_LEADER', true],
  ['write', 'OUTCOME_UNKNOWN', false],
  ['write', 'NOT_RUNNING', false],
  ['write', 'CONFLICT', false],
  ['read', 'NOT_LEADER', true],
  ['read', 'NOT_RUNNING', true],
  ['read', 'UNREACHABLE', true],
  ['read', 'TIMEOUT', true],
  ['read', 'BAD_REQUEST', false],
] as const)('a %s that fails with %s is sent to the next leader: %s', async (kind, code, isRepeated) => {
  const { sent, call, answer, elect } = follower();
  call(1, kind);
  elect(null);
  await answer(1, code);
  elect(2);
  expect(sent).toEqual(isRepeated ? [1, 1] : [1]);
});

test('a read that the current leader does not answer fails at once', async () => {
  const { outcomes, call, answer } = follower();
  call(1, 'read');
  await answer(1, 'UNREACHABLE');
  expect(outcomes.get(1)).toBe('UNREACHABLE');
});

test('a call is not sent again in the term that rejected it, and fails with that rejection', async () => {
  const { world, sent, outcomes, call, answer } = follower();
  call(1);
  await world.advance(5 * L);
  await answer(1, 'NOT_LEADER');
  await world.advance(L - 1);
  expect(outcomes.size).toBe(0);
  await world.advance(1);
  expect([sent, outcomes.get(1)]).toEqual([[1], 'NOT_LEADER']);
});

test('each waiting call gets one election timeout', async () => {
  const { world, outcomes, call, elect } = follower();
  elect(null);
  call(1);
  await world.advance(L / 2);
  call(2);
  await world.advance(L / 2);
  expect([...outcomes]).toEqual([[1, 'NO_LEADER']]);
  await world.advance(L / 2);
  expect(outcomes.get(2)).toBe('NO_LEADER');
});

test.each([
  ['done', [1, 2], 'NO_LEADER'],
  ['OUTCOME_UNKNOWN', [1, 2], 'NO_LEADER'],
  ['NO_LEADER', [1, 2, 1, 2], undefined],
] as const)(
  'a rejected write waits for a later one, whose outcome is %s',
  async (later, expected, outcome) => {
    const { sent, outcomes, call, answer, elect } = follower();
    call(1);
    call(2);
    await answer(1, 'NO_LEADER');
    elect(2);
    await answer(2, later);
    expect([sent, outcomes.get(1)]).toEqual([expected, outcome]);
  },
);

test('a read neither waits for a later write nor overtakes an earlier one', async () => {
  const { sent, call, answer, elect } = follower();
  call(1, 'read');
  call(2);
  call(3);
  call(4, 'read');
  await answer(2, 'done');
  await answer(4, 'done');
  await answer(1, 'NOT_LEADER');
  elect(2);
  await answer(3, 'NO_LEADER');
  expect(sent).toEqual([1, 2, 3, 4, 1, 3]);
});

test('a run is forgotten once its calls have settled', async () => {
  const { call, answer, elect } = follower();
  call(1);
  await answer(1, 'done');
  const update = vi.spyOn(RunQueue.prototype, 'update');
  onTestFinished(() => update.mockRestore());
  elect(2);
  expect(update).not.toHaveBeenCalled();
});

test('at most 10,000 calls wait', async () => {
  const { world, outcomes, call, elect } = follower();
  elect(null);
  for (let id = 0; id <= 10_000; id++) call(id);
  await world.advance(0);
  expect([...outcomes]).toEqual([[10_000, 'BUSY']]);
});

test('whatever the order of the replies, writes take effect in order and at most once, and all settle', async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = new SimRandom(seed, 'replies');
    const { world, sent, pending, outcomes, call, answer, elect } = follower();
    /** The ids of the writes that were not rejected, at the positions where they were sent. */
    const accepted: number[] = [];
    let [calls, term] = [0, 1];
    const reply = (id: number, outcome: 'done' | 'OUTCOME_UNKNOWN' | 'NO_LEADER') => {
      if (outcome !== 'NO_LEADER') accepted[sent.lastIndexOf(id)] = id;
      return answer(id, outcome);
    };
    for (let step = 0; step < 60; step++) {
      if (random.chance(0.5)) call(++calls);
      if (random.chance(0.2)) elect(random.chance(0.3) ? null : ++term);
      if (random.chance(0.1)) await world.advance(random.below(L));
      if (pending.size > 0 && random.chance(0.6))
        await reply(
          random.pick([...pending.keys()] as [number]),
          random.pick(['done', 'OUTCOME_UNKNOWN', 'NO_LEADER', 'NO_LEADER']),
        );
    }
    for (let round = 0; round < 2; round++) {
      for (const id of pending.keys()) await reply(id, 'done');
      await world.advance(L);
    }
    const order = accepted.flat();
    expect([order, outcomes.size], `seed ${seed}`).toEqual([
      [...new Set(order)].sort((a, b) => a - b),
      calls,
    ]);
  }
});

test('a wait for the leader outlasts an update that finds none', async () => {
  const { wait, elect } = follower();
  elect(null);
  const leader = wait.leader(undefined);
  elect(null);
  elect(2);
  expect(await leader).toMatchObject({ ip: B, term: 2 });
});

test('a later read that is still unanswered does not hold back a rejected write', async () => {
  const { sent, call, answer, elect } = follower();
  call(1);
  call(2, 'read');
  await answer(1, 'NOT_LEADER');
  elect(2);
  expect(sent).toEqual([1, 2, 1]);
});
