import { checkVoters, type Member, RaftError, type RaftNode } from 'raftbeat';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { forbidUnhandledRejections, outcome } from '../../support/promises.ts';
import { hang } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Instance, type Job } from '../../support/schedules/service.ts';

forbidUnhandledRejections();

const YEARLY = { cron: '@yearly' };
const ONE = [{ ip: A }];
const TWO = [{ ip: A }, { ip: B }];
const THREE = [{ ip: A }, { ip: B }, { ip: C }];
const lasts =
  (ms: number): Job =>
  ({ signal }, instance) =>
    instance.work(ms, signal);

/** Starts a manual run at 5 s, which ends at 20 s by default, and returns at 6 s. */
async function running(
  members: readonly Member[] = THREE,
  job = lasts(15_000),
  options: Partial<ScheduleOptions> = {},
) {
  const service = await elected('nodes', { members });
  // A failed store makes the call reject.
  for (const instance of service.instances) instance.add({ ...YEARLY, ...options }, job).catch(() => {});
  const holder = service.leader;
  const node = holder.process as RaftNode;
  await service.finish(holder.control.runNow());
  await service.runTo(6);
  const stop = async (argument?: object) => {
    await service.finish(node.stop(argument));
    return Math.round(service.world.now / 1_000);
  };
  const restart = (instance: Instance) => {
    service.kill(instance);
    const next = service.launch(instance.ip);
    void next.add({ ...YEARLY, ...options });
    return next;
  };
  return { service, holder, node, stop, restart, signal: service.starts[0]?.signal as AbortSignal };
}

describe.each([
  ['one node', ONE],
  ['two nodes', TWO],
  ['three nodes', THREE],
])('in the registry of %s,', (_, members) => {
  test('stop() waits for the run, which is neither aborted nor repeated', async () => {
    const { service, holder, stop, restart, signal } = await running(members);
    expect(await stop()).toBe(20);
    expect(holder.clock.timers).toBe(0);
    restart(holder);
    await service.runTo(100);
    expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 1 });
    expect([signal.aborted, service.starts.length, service.codes]).toEqual([false, 1, []]);
    expect(service.messages('RECORD_UNAVAILABLE')).toEqual([]);
    expect(service.messages('STOP_DELAYED')).toEqual([expect.stringContaining('Set timeoutMs')]);
  });

  test('a waiting node has stopped, as far as the application can tell', async () => {
    const { service, node } = await running(members);
    const job = node.whileLeader(() => {});
    void node.stop();
    await service.runTo(7);
    expect(await outcome(job)).not.toBe('pending');
    expect(node).toMatchObject({ state: 'FOLLOWER', leader: null, fencingToken: null });
    expect(node.metrics()).toMatchObject({ isRunning: false, isLeader: false, leasedRuns: 1 });
    await expect(node.resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('the run can use the registry while stop() waits', async () => {
    const { node, stop } = await running(members, async (_, instance) => {
      await instance.work(5_000);
      await (instance.process as RaftNode).publish('cursor', 7);
    });
    await stop();
    expect(node.getDatum('cursor')?.value).toBe(7);
    await expect(node.publish('cursor', 8)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test.each([true, false])('a crash aborts the run (stop() is already waiting: %s)', async (isWaiting) => {
    const { service, node, stop, signal } = await running(members);
    if (isWaiting) void node.stop();
    await service.runTo(7);
    expect([await stop({ crashed: true }), signal.reason.code]).toEqual([7, 'NOT_RUNNING']);
  });

  test.each([true, false])(
    'a failed store aborts the run (stop() is already waiting: %s)',
    async (isWaiting) => {
      const { service, node, stop, signal } = await running(members, hang);
      if (isWaiting) void node.stop();
      await service.runTo(7);
      vi.spyOn(service.stores.get(node.ip)!, 'save').mockRejectedValue(new Error('ENOSPC'));
      node.publish('key', 1).catch(() => {});
      await service.runTo(8);
      expect(await stop()).toBe(8);
      expect(signal.reason.message).toBe('this node has stopped after an error (STORE_FAILED)');
    },
  );

  test('start() during the wait begins when the result is stored', async () => {
    const { service, node } = await running(members);
    void node.stop();
    await service.runTo(7);
    await service.finish(node.start());
    expect(Math.round(service.world.now / 1_000)).toBe(20);
    await service.runTo(25);
    expect(node.leader).not.toBeNull();
  });

  test('a run that awaits stop() itself is aborted, because it can no longer renew', async () => {
    const { service, signal } = await running(members, async (_, instance) => {
      await instance.work(2_000);
      await instance.process.stop();
      await instance.work(1_000);
    });
    await service.runTo(9);
    expect(signal.reason.message).toBe('this node has stopped');
    expect(service.codes).toContain('SCHEDULE_STATE_FAILED');
  });
});

test('a timeout ends the wait, and is stored', async () => {
  const { service, stop } = await running(THREE, hang, { timeoutMs: 4_000 });
  expect(await stop()).toBe(9);
  await service.runTo(9.5);
  expect(service.leader.status.lastRun?.result).toBe('timedOut');
});

test('a run in a record does not keep the core running', async () => {
  const { service, node } = await running(THREE, lasts(15_000), { record: new MemoryRecord() });
  void node.stop();
  await service.runTo(7);
  expect([service.network.serves(node.ip), node.metrics().leasedRuns]).toEqual([false, 1]);
});

test('the deploy gate fails while a node waits, and says why', async () => {
  const { service, node } = await running();
  void node.stop();
  await service.runTo(8);
  const { ok, problems } = await service.finish(checkVoters(service.leader.process as RaftNode));
  expect(ok).toBe(false);
  expect(problems[0]).toBe(
    `${node.ip}: this node is shutting down, and will exit when its scheduled runs have ended`,
  );
});

describe('a waiting node', () => {
  test('is passed over as a successor', async () => {
    const { service, node } = await running();
    void node.stop();
    const successors = [];
    for (let second = 9; second < 15; second++) {
      await service.runTo(second);
      successors.push(await service.finish<unknown>(service.leader.raft.resign()));
    }
    expect(successors).not.toContain(node.ip);
  });

  test('hands leadership on without running a job or emitting an event', async () => {
    const { service, node } = await running();
    void node.stop();
    await service.runTo(10);
    const listener = vi.fn();
    for (const name of ['makeLeader', 'leaderLost', 'stateChange'] as const) node.on(name, listener);
    const { term } = service.leader.raft;
    await service.finish((service.leader.raft as RaftNode).resign(node.ip));
    await service.runTo(10.6);
    expect(service.leader.raft.term).toBe(term + 2);
    expect(listener).not.toHaveBeenCalled();
  });

  test('hands over before it closes', async () => {
    const { service, node, stop } = await running();
    // The run then ends between two of the node's periodic checks.
    await service.runTo(6.125);
    void node.stop();
    await service.runTo(19.96);
    await service.finish((service.leader.raft as RaftNode).resign(node.ip));
    await stop();
    await service.runTo(20.15);
    expect(service.leader).toBeDefined();
  });

  test('trades leadership with another waiting node only once per election timeout', async () => {
    const { service, node, signal } = await running(TWO);
    void node.stop();
    await service.runTo(7);
    const other = service.leader;
    void other.add({ name: 'other', ...YEARLY, firstRun: 'at-startup' }, lasts(12_000));
    await service.runTo(8);
    void other.process.stop();
    await service.runTo(9);
    const { term } = node;
    await service.runTo(18);
    expect(node.term - term).toBeGreaterThanOrEqual(6);
    expect(node.term - term).toBeLessThanOrEqual(9);
    expect(signal.aborted).toBe(false);
  });
});

test.each(['has been removed', 'can no longer be called'])(
  'a waiting node that %s finds the leader, and stores its result',
  async (how) => {
    const { service, node, stop, signal } = await running();
    if (how === 'has been removed') await service.finish(node.removePeer(node.ip));
    else service.network.detach(node.ip);
    expect(await stop()).toBe(20);
    await service.runTo(100);
    expect(service.leader.status.lastRun).toMatchObject({ result: 'succeeded', attempt: 1 });
    expect([signal.aborted, service.codes, service.messages('RECORD_UNAVAILABLE')]).toEqual([false, [], []]);
  },
);

test('earlier failures to renew do not shorten the attempts to store a result', async () => {
  const { service, node, stop } = await running();
  void node.stop();
  await service.runTo(7);
  service.leader.clock.setTimer(service.network.isolate(node.ip), 13_500);
  await stop();
  await service.runTo(100);
  expect([service.unrecorded, service.starts.length]).toEqual([[], 1]);
});

test('a leader that cannot store a result reports an error, and not the warning of a former leader too', async () => {
  const { service, node } = await running(THREE, lasts(3_000));
  vi.spyOn(node, 'publish').mockRejectedValue(new RaftError('TOO_LARGE', 'the registry is full'));
  await service.runTo(15);
  expect(service.codes).toContain('SCHEDULE_STATE_FAILED');
  expect(service.messages('RECORD_UNAVAILABLE')).toEqual([]);
});

describe('a holder that is cut off', () => {
  test('says once that it cannot renew, and finishes the run', async () => {
    const { service, node, signal } = await running(THREE, lasts(45_000));
    const heal = service.network.isolate(node.ip);
    await service.runTo(36);
    heal();
    await service.runTo(120);
    expect(service.messages('RECORD_UNAVAILABLE')).toEqual([
      expect.stringContaining('cannot renew the run lease'),
    ]);
    expect([signal.aborted, service.starts.length, service.codes]).toEqual([false, 1, []]);
  });

  test('says once that it cannot store the result, and stores it later', async () => {
    const { service, node } = await running(THREE, lasts(3_000));
    const heal = service.network.isolate(node.ip);
    await service.runTo(40);
    expect(service.messages('RECORD_UNAVAILABLE')).toEqual([
      expect.stringMatching(/cannot store the result of attempt 1 .* may be repeated: .*leader/),
    ]);
    heal();
    await service.runTo(120);
    expect([service.leader.status.lastRun?.result, service.starts.length]).toEqual(['succeeded', 1]);
  });

  test('is aborted before the retry starts', async () => {
    const { service, node, signal } = await running(THREE, hang);
    service.network.isolate(node.ip);
    await service.runTo(61);
    expect([signal.aborted, service.starts.length]).toEqual([true, 1]);
    await service.runTo(72);
    expect(service.starts).toHaveLength(2);
  });
});

test('if all nodes stop, the holder gives up its result after two election timeouts, and says so', async () => {
  const { service, stop } = await running(THREE, lasts(3_000));
  void service.leader.process.stop();
  await service.runTo(7.9);
  for (const other of service.instances.filter(({ process }) => process.metrics().isRunning))
    service.kill(other);
  expect(await stop()).toBe(10);
  expect(service.unrecorded).toHaveLength(1);
  expect(service.messages('STOP_DELAYED').at(-1)).toContain('keeps trying for about 2000 ms');
});

test('a NOT_RUNNING from a leader that is stopping does not end the attempts to store a result', async () => {
  const { service, node, stop } = await running();
  void node.stop();
  await service.runTo(19.9);
  const stopping = new RaftError('NOT_RUNNING', 'the node is not running');
  vi.spyOn(node, 'publish').mockRejectedValueOnce(new RaftError('OUTCOME_UNKNOWN', 'no reply'));
  const read = vi.spyOn(node, 'readDatum').mockRejectedValueOnce(stopping);
  await stop();
  await service.runTo(22);
  expect(read).toHaveBeenCalledTimes(2);
  expect([service.leader.status.lastRun?.result, service.codes]).toEqual(['succeeded', []]);
});

test('only the NOT_RUNNING of a leader counts as a missing leader', async () => {
  const { service, holder, node, stop } = await running(THREE, lasts(0));
  const { control } = holder;
  const codeAfter = (cause: RaftError) => {
    vi.spyOn(node, 'readDatum').mockRejectedValueOnce(cause);
    return service.finish(control.pause()).catch(({ code }) => code);
  };
  expect(await codeAfter(new RaftError('NOT_RUNNING', 'stopping'))).toBe('NO_LEADER');
  expect(await codeAfter(new RaftError('TIMEOUT', 'no reply'))).toBe('TIMEOUT');
  await stop();
  await expect(service.finish(control.pause())).rejects.toMatchObject({ code: 'NOT_RUNNING' });
});

test('a holder leaves it to a record to report that a result cannot be stored', async () => {
  const record = new MemoryRecord();
  const { service, node } = await running(THREE, lasts(2_000), { record });
  await service.finish(node.resign());
  await service.runTo(6.9);
  vi.spyOn(record, 'swap').mockRejectedValue(new Error('ECONNRESET'));
  await service.runTo(12);
  expect(service.leader.status.lastRun?.result).toBe('running');
  expect(service.messages('RECORD_UNAVAILABLE').join()).not.toContain('cannot store the result');
});

describe('after kill -9,', () => {
  test.each([
    ['a sole member retries at once', ONE, 10],
    ['a cluster waits for the run lease', THREE, 72],
  ])('%s', async (_, members, retriedBy) => {
    const { service, holder, restart } = await running(members);
    restart(holder);
    await service.runTo(members === ONE ? 6.5 : 66);
    expect(service.starts).toHaveLength(1);
    await service.runTo(retriedBy);
    expect(service.starts).toHaveLength(2);
  });
});

test('a member that is left alone waits for the run lease of a holder that was removed', async () => {
  const { service, node, signal } = await running(TWO, hang);
  await service.finish(node.removePeer(node.ip));
  await service.runTo(55);
  expect([signal.aborted, service.starts.length]).toEqual([false, 1]);
  await service.runTo(72);
  expect([signal.aborted, service.starts.length]).toEqual([true, 2]);
});

test('a sole member does not repeat its live run after a reload', async () => {
  const reload = new AbortController();
  const { service, holder } = await running(ONE, lasts(15_000), { signal: reload.signal });
  reload.abort();
  void holder.add(YEARLY);
  await service.runTo(100);
  expect([service.starts.length, service.codes]).toEqual([1, []]);
  expect(holder.status.lastRun?.result).toBe('succeeded');
});
