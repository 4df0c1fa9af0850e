import { describe, expect, test } from 'vitest';
import { Waiters } from '../../../src/runtime/waiters.ts';
import { B, H, L } from '../../support/constants.ts';
import { FakeOwner } from '../../support/jobs/fake-owner.ts';
import { forbidUnhandledRejections, gate, outcome, settle } from '../../support/promises.ts';

forbidUnhandledRejections();

/**
 * Returns a leader with a running job, and the fencing tokens of the job's runs. The job ends when the test
 * calls `step.open()`.
 */
async function leaderWithJob() {
  const owner = new FakeOwner();
  const step = gate();
  const tokens: number[] = [];
  void owner.runner.whileLeader(({ fencingToken }) => tokens.push(fencingToken) && step.shut);
  owner.elect();
  await settle();
  return { owner, runner: owner.runner, step, tokens };
}

describe('during a handover', () => {
  const rejected = () => Promise.reject(new Error('unreachable'));

  test('a failed transfer makes the leader step down, and jobs run again after re-election', async () => {
    const { owner, runner, step, tokens } = await leaderWithJob();
    step.open();
    await expect(runner.handOver(owner, rejected)).rejects.toThrow('unreachable');
    expect([owner.stepDowns, runner.isHandingOver]).toEqual([1, false]);
    owner.elect();
    await settle();
    expect(tokens).toEqual([1, 2]);
  });

  test('the leader does not step down when only one of two concurrent transfers has failed', async () => {
    const { owner, runner, step } = await leaderWithJob();
    const reply = gate();
    const failed = runner.handOver(owner, rejected).catch(() => {});
    void runner.handOver(owner, () => reply.shut);
    step.open();
    await failed;
    expect([owner.stepDowns, runner.isHandingOver]).toEqual([0, true]);
  });

  test('no new job starts while an old job is still ending, even if the node is re-elected', async () => {
    const { owner, runner } = await leaderWithJob();
    const tokens: number[] = [];
    void runner.handOver(owner, () => owner.transfer());
    void runner.whileLeader(({ fencingToken }) => tokens.push(fencingToken));
    owner.elect();
    await settle();
    expect([tokens, runner.isHandingOver]).toEqual([[], true]);
  });

  test('a delayed `makeLeader` event for the current term does not restart jobs', async () => {
    const { owner, runner, step, tokens } = await leaderWithJob();
    step.open();
    void runner.handOver(owner, () => gate().shut);
    await settle();
    owner.term--;
    owner.elect();
    await settle();
    expect([tokens, runner.isHandingOver]).toEqual([[1], true]);
  });

  test.each(['before', 'after'])('jobs do not restart if the handover began %s stop()', async (when) => {
    const { owner, runner, step, tokens } = await leaderWithJob();
    if (when === 'after') void runner.beginStop();
    const handedOver = runner.handOver(owner, () => owner.transfer());
    if (when === 'before') void runner.beginStop();
    step.open();
    await handedOver;
    owner.elect();
    await settle();
    expect([tokens, runner.isHandingOver]).toEqual([[1], true]);
  });

  test.each([
    [0, H],
    [H / 4, H],
    [2 * H, 2 * H],
  ])(
    'a leader with `handoverMs: %i` waits %i ms for a schedule to save its state',
    async (handoverMs, ms) => {
      const owner = new FakeOwner(handoverMs);
      owner.elect();
      void owner.runner.runTask(undefined, ({ running }) => {
        running.hold();
        return { subject: 'a schedule', run: () => gate().shut, update() {}, close() {}, fault: () => null };
      });
      void owner.runner.handOver(owner, () => owner.transfer());
      await settle();
      await owner.world.advance(ms - 1);
      expect(owner.transfers).toHaveLength(0);
      await owner.world.advance(1);
      expect(owner.transfers).toHaveLength(1);
    },
  );

  test('if a job calls stop() after `handoverMs` has passed, the only warning is SLOW_JOB', async () => {
    const owner = new FakeOwner();
    const step = gate();
    void owner.runner.whileLeader(async () => {
      await step.shut;
      await owner.runner.exemptCaller(Promise.resolve());
      await gate().shut;
    });
    owner.elect();
    await settle();
    void owner.runner.handOver(owner, () => owner.transfer());
    await owner.world.advance(3 * L);
    step.open();
    await owner.world.advance(1);
    expect(owner.warnings).toEqual(['SLOW_JOB']);
  });
});

describe('when a node stops', () => {
  test('stop() does not wait for a job if the node has already lost leadership', async () => {
    const { owner, runner } = await leaderWithJob();
    owner.elect(B);
    expect(await outcome(runner.beginStop())).toBe('resolved');
  });

  test('stop() waits for jobs during a handover, even after the lease has expired', async () => {
    const { owner, runner } = await leaderWithJob();
    void runner.handOver(owner, () => owner.transfer());
    owner.hasLease = false;
    expect(runner.drainsOnStop).toBe(true);
  });

  test('no job may start, even if an earlier start() completes afterwards', async () => {
    const { runner } = await leaderWithJob();
    void runner.beginStop();
    runner.onStarted();
    expect(runner.isHandingOver).toBe(true);
  });

  test('the job runner changes its `generation` counter', () => {
    const { runner } = new FakeOwner();
    const generations = [runner.generation];
    for (const end of [() => runner.cancelPending(), () => runner.beginStop()]) {
      void end();
      generations.push(runner.generation);
    }
    expect(new Set(generations).size).toBe(3);
  });
});

describe('while start() is pending', () => {
  async function finishStart(owner: FakeOwner): Promise<void> {
    const { start } = owner;
    owner.start = null;
    start?.resolveAll();
    await settle();
    owner.elect();
    await settle();
  }

  test('elect() succeeds even if an earlier stop() finishes before the start completes', async () => {
    const owner = new FakeOwner();
    owner.start = new Waiters();
    const elected = owner.runner.elect();
    owner.runner.onStopped();
    await finishStart(owner);
    expect((await elected).fencingToken).toBe(1);
  });

  test('if whileLeader() is called and the node then leaves the group, the call resolves without running the job', async () => {
    const owner = new FakeOwner();
    owner.start = new Waiters();
    let runs = 0;
    const ended = owner.runner.whileLeader(() => runs++);
    owner.runner.cancelPending();
    await finishStart(owner);
    expect([runs, await outcome(ended)]).toEqual([0, 'resolved']);
  });
});

test('when a job throws, whileLeader() rejects only after the handover has finished', async () => {
  const { runner, step } = await leaderWithJob();
  const ended = runner.whileLeader(() => Promise.reject(new Error('down')), { retry: false });
  expect(await outcome(ended)).toBe('pending');
  step.open();
  expect(await outcome(ended)).toBe('rejected');
});

test("signal.throwIfAborted() does not throw while the leader's lease is valid", async () => {
  const { runner } = await leaderWithJob();
  const { signal } = await runner.elect();
  expect(() => signal.throwIfAborted()).not.toThrow();
});

describe('when the caller aborts the signal passed to whileLeader()', () => {
  test('the job is never reported as hung, even if it keeps running', async () => {
    const owner = new FakeOwner();
    const controller = new AbortController();
    void owner.runner.whileLeader(() => gate().shut, { signal: controller.signal });
    owner.elect();
    await settle();
    controller.abort();
    await owner.world.advance(4 * L);
    expect([owner.faultReports, owner.faults]).toEqual([0, []]);
  });

  test('a hung job disappears from the health status', async () => {
    const owner = new FakeOwner();
    const controller = new AbortController();
    void owner.runner.whileLeader(() => gate().shut, { signal: controller.signal });
    owner.elect();
    await settle();
    owner.elect(B);
    await owner.world.advance(3 * L);
    expect(owner.faults).toEqual(['hung']);
    controller.abort();
    expect(owner.faults).toEqual([]);
  });

  test('the call resolves even if the abort happens during a lease check', async () => {
    const { owner, runner } = await leaderWithJob();
    const controller = new AbortController();
    (await runner.elect()).signal.addEventListener('abort', () => controller.abort());
    const ended = runner.whileLeader(() => {}, { signal: controller.signal });
    owner.hasLease = false;
    expect(await outcome(ended)).toBe('resolved');
  });
});

test('a job that awaits both resign() and stop() causes no JOB_NOT_AWAITED warning', async () => {
  const owner = new FakeOwner();
  const { runner } = owner;
  void runner.whileLeader(() =>
    Promise.all([runner.handOver(owner, () => owner.transfer()), runner.exemptCaller(gate().shut)]),
  );
  owner.elect();
  await owner.world.advance(L);
  expect([owner.transfers.length, owner.warnings]).toEqual([1, []]);
});
