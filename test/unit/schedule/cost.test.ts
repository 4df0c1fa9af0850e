import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { RunningJobs } from '../../../src/runtime/jobs/running-jobs.js';
import { A } from '../node/virtual.js';
import { fail, ScheduleLab } from './fixture.js';

test('tracks the async context only while a run is in progress', async () => {
  const lab = new ScheduleLab();
  const run = vi.spyOn(RunningJobs.prototype, 'run');
  void lab.add();
  await lab.runTo(9);
  expect(run).not.toHaveBeenCalled();
  await lab.runTo(11);
  expect(run.mock.settledResults).toMatchObject([{ type: 'fulfilled' }]);
  run.mockRestore();
});

test('spreads the runs that are due together over turns of the event loop', async () => {
  const lab = new ScheduleLab();
  const { host } = lab.peer(A);
  const now = host.now.bind(host);
  const afterMail = vi.spyOn(host, 'afterMail');
  const startsPerTurn = new Map<number, number>();
  // Each job takes a millisecond of this host's time.
  host.now = () => now() + lab.attempts.length;
  for (let at = 0; at < 100; at++)
    void lab.add({ name: `tenant ${at}` }, () => {
      const turn = afterMail.mock.calls.length;
      startsPerTurn.set(turn, (startsPerTurn.get(turn) ?? 0) + 1);
    });
  await lab.runTo(11);
  expect(lab.attempts).toHaveLength(100);
  expect(Math.max(...startsPerTurn.values())).toBeLessThanOrEqual(6);
});

test('warns once if a record holds more than 500 schedules, and then reads it less often', async () => {
  const lab = new ScheduleLab();
  const record = new MemoryRecord();
  const add = (at: number) => void lab.add({ name: `tenant ${at}`, cron: '@daily', record });
  for (let at = 0; at < 500; at++) add(at);
  await lab.runTo(2);
  expect(lab.warned('LARGE_RECORD')).toEqual([]);
  for (const at of [500, 501]) {
    add(at);
    await lab.advance(2_000);
  }
  expect(lab.warned('LARGE_RECORD')).toEqual([expect.stringMatching(/501 schedules.*at most 500/)]);
  const read = vi.spyOn(record, 'read');
  await lab.advance(100_000);
  expect(read.mock.calls.length).toBeCloseTo(1e7 / (record.value?.length ?? 0), -0.5);
});

test('lists at most 100 faults in health', async () => {
  const lab = new ScheduleLab();
  for (let at = 0; at < 110; at++) void lab.add({ name: `tenant ${at}`, maxAttempts: 1 }, fail);
  await lab.runTo(11);
  expect(lab.node(A).metrics().health.jobFaults).toHaveLength(100);
});
