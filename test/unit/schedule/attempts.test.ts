import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { A, B, C, forbidUnhandledRejections } from '../node/virtual.js';
import { delay, EVERY_SECOND, fail, hang, ScheduleLab, START } from './fixture.js';

forbidUnhandledRejections();

describe.each(['the registry', 'a record'])('with state in %s', (place) => {
  const setUp = () => ({
    lab: new ScheduleLab([A, B, C]),
    record: place === 'a record' ? new MemoryRecord() : undefined,
  });

  test('runs on the leader, shows the result on every node, and leaves no timer behind', async () => {
    const { lab, record } = setUp();
    const done = lab.add({ record });
    await lab.runTo(12);
    expect(lab.attempts).toMatchObject([
      { ip: lab.leader.ip, attempt: 1, fencingToken: lab.leader.node.term },
    ]);
    for (const { node } of lab.peers)
      expect(node.metrics().schedules).toMatchObject([
        {
          name: 'report',
          lastRun: { scheduledAtMs: START + 10_000, result: 'succeeded' },
          lastSuccessAtMs: START + (lab.attempts[0]?.at ?? 0),
          nextRunAtMs: START + 20_000,
        },
      ]);
    await lab.finish(Promise.all([done, ...lab.peers.map(({ node }) => node.stop())]));
    expect(lab.peers.map(({ host }) => host.timers)).toEqual([0, 0, 0]);
  });

  test('records a run that finishes during a graceful shutdown', async () => {
    const { lab, record } = setUp();
    void lab.add({ record }, (_, peer) => delay(peer, 3_000));
    await lab.runTo(11);
    await lab.finish(lab.leader.node.stop());
    await lab.runTo(21);
    expect(lab.ticks()).toEqual([10, 20]);
    expect(lab.errorCodes).toEqual([]);
  });

  test.each([
    [1, [10, 20], ['JOB_FAILED']],
    [3, [10, 10, 20], []],
  ])('handles a crash in mid-run with maxAttempts: %d', async (maxAttempts, ticks, errors) => {
    const { lab, record } = setUp();
    void lab.add({ record, maxAttempts }, (_, { host }) => {
      if (lab.attempts.length > 1) return;
      host.stall();
      return hang();
    });
    await lab.runTo(21);
    expect(lab.ticks()).toEqual(ticks);
    expect(lab.errorCodes).toEqual(errors);
    expect(lab.warned('SCHEDULE_INTERRUPTED')).toHaveLength(ticks.length - 2);
  });

  test('bounds the repeats of a job that blocks the event loop beyond the lease', async () => {
    const { lab, record } = setUp();
    const outside = lab.world.host();
    void lab.add({ record, cron: '25 * * * * *' }, (_, peer) => {
      peer.host.stall();
      outside.setTimer(() => peer.host.resume(), 4_000);
      return delay(peer, 1);
    });
    await lab.runTo(25);
    expect(lab.ticks()).toEqual([5, 5]);
    expect(lab.leader.node.metrics().schedules?.[0]?.lastRun?.result).toBe('succeeded');
  });
});

test('retries with exponential backoff, reports each failure, then moves on', async () => {
  const lab = new ScheduleLab();
  void lab.add({}, fail);
  await lab.runTo(20);
  expect(lab.ticks()).toEqual([10, 10, 10, 20]);
  expect(lab.attempts.map(({ attempt, at }) => `${attempt}@${at}`)).toEqual([
    '1@10000',
    '2@11000',
    '3@13000',
    '1@20000',
  ]);
  expect(lab.errorCodes).toEqual(Array(4).fill('JOB_FAILED'));
  expect(lab.peer(A).errors[2]).toMatchObject({
    message: expect.stringContaining('gave up'),
    cause: { message: 'mail server is down' },
  });
});

test('drops a planned retry when a deploy lowers maxAttempts', async () => {
  const lab = new ScheduleLab();
  void lab.add({}, fail);
  await lab.runTo(10.5);
  await lab.restart(0);
  void lab.add({ maxAttempts: 1 });
  await lab.runTo(21);
  expect(lab.ticks()).toEqual([10, 20]);
});

test('reports a timeout immediately, and retries only after the attempt has settled', async () => {
  const lab = new ScheduleLab();
  void lab.add({ timeoutMs: 500 }, ({ attempt }, peer) => attempt === 1 && delay(peer, 6_000));
  await lab.runTo(10.5);
  expect(lab.attempts[0]?.signal.reason).toMatchObject({ code: 'TIMEOUT' });
  expect(lab.peer(A).errors).toMatchObject([{ code: 'JOB_FAILED', cause: { code: 'TIMEOUT' } }]);
  expect(lab.node(A).metrics().schedules?.[0]?.lastRun?.result).toBe('timedOut');
  await lab.runTo(19);
  expect(lab.attempts.map(({ at }) => at)).toEqual([10_000, 16_000]);
  expect(lab.attempts[1]?.signal.aborted).toBe(false);
});

test('aborts the signal in the first statement after a pause', async () => {
  const lab = new ScheduleLab([A, B, C]);
  void lab.add({ cron: EVERY_SECOND }, hang);
  await lab.runTo(3);
  lab.leader.host.stall();
  await lab.runTo(4);
  expect(lab.attempts[0]?.signal.aborted).toBe(true);
});

test('keeps leadership and other schedules going beside failing and hanging schedules', async () => {
  const lab = new ScheduleLab([A, B, C], { handoverMs: 200 });
  void lab.add({ name: 'fails', cron: EVERY_SECOND }, fail);
  void lab.add({ name: 'hangs', cron: EVERY_SECOND }, hang);
  void lab.add({ cron: '*/2 * * * * *' });
  await lab.runTo(4.5);
  // The run still hangs when its node becomes the leader again.
  const { node } = lab.leader;
  await lab.finish(node.resign());
  await lab.advance(100);
  await lab.finish(lab.leader.node.resign(node.ip));
  await lab.advance(100);
  const { term } = node;
  await lab.runTo(15);
  expect(node.fencingToken).toBe(term);
  expect(lab.ticks()).toEqual([2, 4, 6, 8, 10, 12, 14]);
  expect(lab.ticks('hangs')).toHaveLength(1);
});

test('sends the abort event only to the current attempt, and retries it if it throws', async () => {
  const lab = new ScheduleLab();
  const aborted: number[] = [];
  void lab.add({}, ({ signal }) => {
    const count = lab.attempts.length;
    signal.addEventListener('abort', () => aborted.push(count));
    return (
      count === 2 && new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    );
  });
  await lab.runTo(21);
  await lab.restart(0);
  void lab.add();
  await lab.runTo(25);
  // A finished attempt that still received the event would be a memory leak.
  expect(aborted).toEqual([2]);
  expect(lab.ticks()).toEqual([10, 20, 20]);
  expect(lab.warned('SCHEDULE_INTERRUPTED')).toHaveLength(1);
  expect(lab.errorCodes).toEqual([]);
});
