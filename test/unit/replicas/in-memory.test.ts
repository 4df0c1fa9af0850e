import { RaftNode } from 'raftbeat';
import { dashboard } from 'raftbeat/dashboard';
import { startJobs } from 'raftbeat/jobs';
import { inMemory, Replica, type SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord, recordContract } from 'raftbeat/testing';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { testContract } from '../../support/contract-tests.ts';
import { fakeTimers } from '../../support/fake-timers.ts';

const REPORT = { name: 'report', cron: '* * * * * *' };

const quiet = (): SharedRecord => inMemory({ warn: false });
const badOption = (text: string) =>
  expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(text) });

function stopLater<T extends { stop(): Promise<void> }>(raft: T): T {
  cleanups.push(() => Promise.all([raft.stop(), vi.advanceTimersByTimeAsync(10_000)]));
  return raft;
}

describe('the contract of a record', () => {
  const records = new Map<string, SharedRecord>();
  const open = (name: string) => records.get(name) ?? records.set(name, inMemory()).get(name)!;
  // `dedicated()` deliberately stores a released lease, where the contract expects an empty record.
  testContract(recordContract({ open }).filter(({ name }) => !name.includes('dedicated')));
});

describe('inMemory()', () => {
  beforeEach(() => fakeTimers({ now: new Date('2027-01-10T03:00:00.100Z') }));

  test('makes a replica the leader at once, and warns, at each start', async () => {
    const raft = stopLater(new Replica({ record: inMemory() }));
    const warned = vi.fn();
    raft.on('warning', warned);
    const tokens: number[] = [];
    for (const starts of [1, 2]) {
      await raft.start();
      await vi.advanceTimersByTimeAsync(10);
      expect(raft.isLeader()).toBe(true);
      tokens.push(raft.fencingToken!);
      await vi.advanceTimersByTimeAsync(30_000);
      expect(warned).toHaveBeenCalledTimes(starts);
      await Promise.all([raft.stop(), vi.advanceTimersByTimeAsync(10)]);
    }
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
    expect(warned).toHaveBeenLastCalledWith({
      code: 'RECORD_NOT_DURABLE',
      message: expect.stringMatching(/every process runs every job.*warn: false/),
    });
  });

  test.each([
    [undefined, 1],
    [{ warn: true }, 1],
    [{ warn: false }, 0],
  ])('with %j, startJobs runs the first due run and prints %d warnings', async (options, warnings) => {
    const print = vi.spyOn(console, 'error').mockReturnValue();
    const job = vi.fn();
    stopLater(await startJobs({ record: inMemory(options) })).schedule(REPORT, job);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(job).toHaveBeenCalledOnce();
    expect(print).toHaveBeenCalledTimes(warnings);
  });

  test('shares nothing between two calls', async () => {
    const job = vi.fn();
    for (const _ of [1, 2]) stopLater(await startJobs({ record: quiet() })).schedule(REPORT, job);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(job).toHaveBeenCalledTimes(2);
  });

  test('keeps the lease of a leader when a second replica starts on the same object', async () => {
    const record = quiet();
    const replicas = ['a', 'b'].map((label) => stopLater(new Replica({ record, label })));
    for (const raft of replicas) {
      await raft.start();
      await vi.advanceTimersByTimeAsync(100);
    }
    expect(replicas.map((raft) => raft.isLeader())).toEqual([true, false]);
  });

  test('lets the dashboard start a run and show it', async () => {
    const jobs = stopLater(await startJobs({ record: quiet(), label: 'laptop' }));
    const job = vi.fn();
    jobs.schedule({ name: 'report', cron: '0 0 1 1 *' }, job);
    const page = dashboard(jobs, { authorize: () => true, controls: true });
    const call = async (query: string, method: string) => {
      const request = new Request(`http://app/jobs?${query}`, { method, headers: { 'x-raftbeat': '1' } });
      const [response] = await Promise.all([page.fetch(request), vi.advanceTimersByTimeAsync(1_000)]);
      return response;
    };
    await vi.advanceTimersByTimeAsync(100);
    expect((await call('action=runNow&schedule=report', 'POST')).status).toBe(200);
    expect(job).toHaveBeenCalledOnce();
    expect(await (await call('json', 'GET')).json()).toMatchObject({
      leader: 'laptop',
      schedules: [{ name: 'report', lastSuccessAtMs: expect.any(Number) }],
    });
  });

  test.each([
    ['the election uses inMemory(), but schedule "report" does not', quiet, () => new MemoryRecord()],
    ['schedule "report" uses inMemory(), but the election does not', () => new MemoryRecord(), quiet],
  ])('rejects a schedule if %s', async (text, lease, record) => {
    const jobs = stopLater(await startJobs({ record: lease() }));
    expect(() => jobs.schedule({ ...REPORT, record: record() }, () => {})).toThrow(badOption(text));
    expect(jobs.metrics().schedules).toBeUndefined();
  });

  test('cannot hold the schedules of a node', async () => {
    const scheduling = async () =>
      schedule(new RaftNode({ ip: 'a' }), { ...REPORT, record: quiet() }, () => {});
    await expect(scheduling()).rejects.toEqual(badOption('the election does not'));
  });

  test.each([
    ['postgres://app:secret@localhost/app', 'inMemory takes no name or URL'],
    [{ warn: 'false' }, 'warn: expected a boolean'],
  ])('rejects the argument %j', (options, text) => {
    expect(() => inMemory(options as never)).toThrow(badOption(text));
  });

  test('rejects an unknown option', () => {
    expect(() => inMemory({ warning: false } as never)).toThrow(
      badOption('inMemory has no option "warning"'),
    );
  });
});
