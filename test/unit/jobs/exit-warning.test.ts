import { type Elector, RaftNode } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { Replica } from 'raftbeat/replicas';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { encodeEntry } from '../../../src/replicas/lease-entry.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { gate, settle } from '../../support/promises.ts';

/** Only the real clock enables the warning, so the lease and the handover must outlast a pause of this process. */
const TIMING = { leaderTimeoutMs: PATIENCE_MS, handoverMs: PATIENCE_MS };

/** Creates a replica whose lease is marked as released, so that it need not wait for an election timeout. */
function newReplica(label: string): Replica {
  const value = encodeEntry({ state: 'released', writer: 'w', sequence: 1, label, term: 1, timeoutMs: 1 });
  return new Replica({ record: Object.assign(new MemoryRecord(), { value }), label, ...TIMING });
}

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
      ([text]) => /^raftbeat (.+): EXIT_DURING_HANDOVER.*framework.*hook.*timeout/.exec(text)?.[1] ?? text,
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

test.each<[string, () => RaftNode | RaftHost | Replica]>([
  ['node', () => new RaftNode({ ip: 'a', ...TIMING })],
  ['host', () => new RaftHost({ ip: 'a', ...TIMING })],
  ['replica', () => newReplica('a')],
])('a %s prints a warning on exit while stop() waits for a leased run', async (_, create) => {
  const exit = watchExit();
  const listeners = process.listenerCount('exit');
  const owner = create();
  const raft = owner instanceof RaftHost ? owner.group('jobs') : owner;
  const [started, step] = [gate(), gate()];
  await (owner as RaftNode).on('warning', () => {}).start();
  void schedule(
    raft,
    { name: 'export', cron: '@yearly', record: new MemoryRecord(), runLeaseMs: 60_000 },
    () => {
      started.open();
      return step.shut;
    },
  );
  await controlSchedule(raft, 'export').runNow();
  await started.shut;
  await settle();
  const stopped = owner.stop();
  expect(exit()).toContain('a');
  await expect.poll(() => owner.metrics().isRunning).toBe(false);
  expect([exit(), owner.metrics().leasedRuns]).toEqual([['a'], 1]);
  step.open();
  await stopped;
  expect([exit(), process.listenerCount('exit'), owner.metrics().leasedRuns]).toEqual([
    [],
    listeners,
    undefined,
  ]);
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
  const finish = await stopDuringJob(newReplica('web 1'));
  expect(exit()).toEqual(['web 1']);
  await finish();
});
