import { describe, expect, test } from 'vitest';
import type { Task, TaskHooks } from '../../../src/runtime/jobs/types.ts';
import { A, B, L } from '../../support/constants.ts';
import { FakeOwner } from '../../support/jobs/fake-owner.ts';
import { forbidUnhandledRejections, gate, settle } from '../../support/promises.ts';

forbidUnhandledRejections();

const failure = new Error('down');
const fail = () => Promise.reject(failure);

/** Returns a leader that has no peer to hand over to. */
function loneLeader(handoverMs?: number): FakeOwner {
  const owner = new FakeOwner(handoverMs);
  owner.successors = [];
  owner.elect();
  return owner;
}

describe('after a job without `retry` has failed', () => {
  test('aborting the signal passed to whileLeader() clears the reported failure', async () => {
    const owner = loneLeader();
    const controller = new AbortController();
    await owner.runner.whileLeader(fail, { signal: controller.signal, retry: false }).catch(() => {});
    expect(owner.faults).toEqual(['failed']);
    controller.abort();
    expect(owner.faults).toEqual([]);
  });

  test('stopping the node clears the reported failure', async () => {
    const owner = loneLeader();
    await owner.runner.whileLeader(fail, { retry: false }).catch(() => {});
    owner.runner.onStopped();
    expect(owner.faults).toEqual([]);
  });

  test('and an identical job has failed too, registering one of them again clears only its own failure', async () => {
    const owner = loneLeader();
    const [first, second] = ['first', 'second'].map((name) => () => Promise.reject(new Error(name)));
    await Promise.allSettled([first!, second!].map((job) => owner.runner.whileLeader(job, { retry: false })));
    expect(owner.errors.map(({ cause }) => String(cause))).toEqual(['Error: first', 'Error: second']);
    owner.elect(B);
    void owner.runner.whileLeader(second!);
    expect(owner.runner.faults()).toMatchObject([{ message: expect.stringContaining('first') }]);
  });

  test('registering the same code under another function name clears the reported failure', async () => {
    const owner = loneLeader();
    const before = () => fail();
    const after = () => fail();
    await owner.runner.whileLeader(before, { retry: false }).catch(() => {});
    owner.elect(B);
    void owner.runner.whileLeader(after);
    expect(owner.faults).toEqual([]);
  });
});

describe('after a job with `retry` has failed', () => {
  test('a follower avoids becoming the leader until ten times the retry backoff has passed', async () => {
    const owner = loneLeader();
    void owner.runner.whileLeader(fail);
    await settle();
    owner.elect(B);
    await owner.world.advance(20 * L - 1);
    expect([owner.faults, owner.runner.shouldAvoidLeadership]).toEqual([['retrying'], true]);
    await owner.world.advance(1);
    expect([owner.faults, owner.runner.shouldAvoidLeadership]).toEqual([[], false]);
  });

  test('a node that is re-elected after the backoff reruns the job without a warning', async () => {
    const owner = loneLeader();
    let runs = 0;
    void owner.runner.whileLeader(() => (runs++ === 0 ? fail() : undefined));
    await settle();
    owner.elect(B);
    await owner.world.advance(3 * L);
    owner.warnings.length = 0;
    owner.elect();
    await settle();
    expect([runs, owner.warnings]).toEqual([2, []]);
  });
});

describe('when a job with `retry` keeps failing after short runs', () => {
  async function failingAfter(ms: number) {
    const owner = loneLeader();
    const starts: number[] = [];
    const job = async () => {
      starts.push(owner.world.now / L);
      await new Promise<void>((resolve) => void owner.options.clock.setTimer(resolve, ms));
      throw failure;
    };
    void owner.runner.whileLeader(job);
    await settle();
    return { owner, starts };
  }

  test('the backoff doubles each time', async () => {
    const { owner, starts } = await failingAfter(L);
    await owner.world.advance(17 * L);
    expect(starts).toEqual([0, 3, 8, 17]);
  });

  test('the leader does not hand over to a peer where the job already failed', async () => {
    const { owner } = await failingAfter(L);
    owner.successors = [B];
    await owner.world.advance(L);
    owner.elect(B);
    owner.peersWithFailedJob.add(B);
    owner.elect(A);
    await owner.world.advance(10 * L);
    expect(owner.transfers).toEqual([B]);
  });
});

test('a healthy job with the `retry` option causes no failover', async () => {
  const owner = new FakeOwner();
  void owner.runner.whileLeader(() => gate().shut);
  owner.elect();
  await owner.world.advance(3 * L);
  expect(owner.transfers).toEqual([]);
});

test("when a job throws, the job's signal is aborted with the thrown error as the cause", async () => {
  const owner = loneLeader();
  const signals: AbortSignal[] = [];
  void owner.runner.whileLeader(({ signal }) => signals.push(signal) && fail());
  await settle();
  expect(signals[0]?.reason).toMatchObject({ code: 'JOB_FAILED', cause: failure });
});

test.each([
  [3 * L, 3 * L],
  [0, L],
])(
  'with `handoverMs: %i`, a job that ignores the abort signal is reported as hung after %i ms',
  async (handoverMs, ms) => {
    const owner = loneLeader(handoverMs);
    void owner.runner.whileLeader(() => gate().shut);
    await settle();
    owner.elect(B);
    await owner.world.advance(ms - 1);
    expect(owner.faults).toEqual([]);
    await owner.world.advance(1);
    expect(owner.faults).toEqual(['hung']);
  },
);

describe('a background task, such as a schedule', () => {
  const LATE = { state: 'failed', message: 'late' } as const;

  function addTask(owner: FakeOwner, overrides: Partial<Task> = {}) {
    const done = gate();
    const task: Task = {
      subject: 'a schedule',
      run: () => done.shut,
      update() {},
      close: done.open,
      fault: () => null,
      ...overrides,
    };
    let hooks!: TaskHooks;
    const ended = owner.runner.runTask(undefined, (given) => {
      hooks = given;
      return task;
    });
    return { task, hooks, end: () => Promise.all([done.open(), ended]) };
  }

  test('can run late without causing the node to avoid leadership', async () => {
    const owner = loneLeader();
    const task = addTask(owner, { runFault: () => LATE });
    expect([owner.runner.faults(), owner.runner.shouldAvoidLeadership]).toEqual([[LATE], false]);
    await task.end();
    expect(owner.runner.faults()).toEqual([]);
  });

  test.each(['ends', 'is stopped'])(
    'makes the node avoid leadership while it hangs, until it %s',
    async (how) => {
      const owner = new FakeOwner();
      const task = addTask(owner, { fault: () => ({ state: 'hung', message: 'hung' }), close() {} });
      expect(owner.runner.shouldAvoidLeadership).toBe(true);
      if (how === 'ends') await task.end();
      else owner.runner.onStopped();
      expect(owner.runner.shouldAvoidLeadership).toBe(false);
    },
  );

  test('is told whether the node leads when it is asked for its fault', () => {
    const owner = new FakeOwner();
    addTask(owner, { fault: (isLeader) => (isLeader ? null : LATE) });
    expect(owner.runner.shouldAvoidLeadership).toBe(true);
    owner.elect();
    expect(owner.runner.shouldAvoidLeadership).toBe(false);
  });

  test('is skipped once it is idle, until it says that it is active', () => {
    const owner = new FakeOwner();
    const { task, hooks } = addTask(owner, { isIdle: true, fault: () => LATE });
    expect(owner.runner.shouldAvoidLeadership).toBe(false);
    Object.assign(task, { isIdle: false });
    hooks.onActive?.();
    expect(owner.runner.shouldAvoidLeadership).toBe(true);
  });

  test.each(['fault', 'runFault'])(
    'can report problems through %s(), up to a limit of 100 per node',
    (method) => {
      const owner = new FakeOwner();
      for (let count = 0; count < 101; count++) addTask(owner, { [method]: () => LATE });
      expect(owner.faults).toHaveLength(100);
    },
  );

  test('can notify the node of a failure, and check whether the node is running', () => {
    const owner = new FakeOwner();
    const { hooks } = addTask(owner);
    hooks.onFault();
    expect([owner.faultReports, hooks.isRunning()]).toEqual([1, true]);
    owner.isRunning = false;
    expect(hooks.isRunning()).toBe(false);
  });
});
