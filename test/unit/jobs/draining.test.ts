import { expect, test, vi } from 'vitest';
import { resolveTiming } from '../../../src/core/timing.ts';
import { systemClock } from '../../../src/runtime/clock.ts';
import { Handover } from '../../../src/runtime/jobs/handover.ts';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.ts';
import { gate, settle } from '../../support/promises.ts';

/** A clock whose timers never fire. */
const frozen = { ...systemClock, setTimer: () => () => {} };
const handoverOf = (running: RunningJobs) =>
  new Handover(
    running,
    { warn() {} },
    { ip: 'a', clock: frozen, handoverMs: 60_000, timing: resolveTiming() },
  );

test('a handover does not wait for a job that is itself waiting for the handover', async () => {
  const running = new RunningJobs(frozen);
  await running.run(async () => {
    const call = running.exemptCaller(Promise.resolve());
    expect(running.isDrained).toBe(true);
    await call;
    expect(await running.drain(0)).toBe(false);
  });
});

test("when a job running on node A calls stop() on node B, node A's handover still waits for the job to end", async () => {
  const [own, other] = [new RunningJobs(frozen), new RunningJobs(frozen)];
  await own.run(() => {
    void other.exemptCaller(gate().shut);
    expect([own.includesCaller, other.includesCaller, own.isDrained]).toEqual([true, false, false]);
  });
});

test('a handover with two leadership transfers finishes only after both transfers have ended', async () => {
  const handover = handoverOf(new RunningJobs(frozen));
  const finished = vi.fn();
  handover.beginTransfer();
  handover.beginTransfer();
  void handover.finished().then(finished);
  await settle();
  for (const calls of [0, 1]) {
    handover.endTransfer();
    await settle();
    expect(finished).toHaveBeenCalledTimes(calls);
  }
});
