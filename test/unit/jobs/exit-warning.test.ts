import { type Elector, RaftNode } from 'raftbeat';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { gate, settle } from '../../support/promises.js';

const TIMING = { leaderTimeoutMs: 100 };

/**
 * Starts a job on `raft`, and calls `stop()`. The returned function lets the job end, and waits for the stop.
 */
async function stopDuringJob(raft: Elector & { stop(): Promise<void> }): Promise<() => Promise<void>> {
  const step = gate();
  void raft.whileLeader(() => step.shut);
  await raft.elect();
  await settle();
  const stopped = raft.stop();
  await settle();
  return () => {
    step.open();
    return stopped;
  };
}

/**
 * Tracks the `exit` listeners that are added from now on. The returned function calls those listeners, and
 * returns the node or replica names that appear in the printed warnings.
 */
function watchExit(): () => readonly string[] {
  const earlier = process.listeners('exit');
  return () => {
    const print = vi.spyOn(console, 'error').mockImplementation(() => {});
    for (const listener of process.listeners('exit')) if (!earlier.includes(listener)) listener(0);
    const names = print.mock.calls.map(
      ([text]) => /^raftbeat (.+): EXIT_DURING_HANDOVER/.exec(text)?.[1] ?? text,
    );
    print.mockRestore();
    return names;
  };
}

test('a process prints a warning on exit only if a handover is still waiting for a job', async () => {
  const exit = watchExit();
  const listeners = process.listenerCount('exit');
  const finish = await stopDuringJob(new RaftNode({ ip: 'a', ...TIMING }));
  expect(exit()).toEqual(['a']);
  await finish();
  expect([exit(), process.listenerCount('exit')]).toEqual([[], listeners]);
});

test('a process prints one warning on exit for each unfinished handover', async () => {
  const exit = watchExit();
  const finishA = await stopDuringJob(new RaftNode({ ip: 'a', ...TIMING }));
  const finishB = await stopDuringJob(new RaftNode({ ip: 'b', ...TIMING }));
  expect(exit()).toEqual(['a', 'b']);
  await finishA();
  expect(exit()).toEqual(['b']);
  await finishB();
});

test('when a process exits during a handover, the warning identifies the replica by its `label` option', async () => {
  const exit = watchExit();
  const finish = await stopDuringJob(
    new Replica({ record: new MemoryRecord(), label: 'web 1', leaderTimeoutMs: 400 }),
  );
  expect(exit()).toEqual(['web 1']);
  await finish();
});
