import { type Jobs, type ScheduleOptions, startJobs } from 'raftbeat/jobs';
import { Replica, type ReplicaOptions, type SharedRecord } from 'raftbeat/replicas';
import { controlSchedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { fakeTimers } from '../../support/fake-timers.ts';

const REPORT = { name: 'report', cron: '0 3 * * *' };
const DUE_MS = Date.parse('2027-01-10T03:00:00Z');

beforeEach(() => fakeTimers({ now: DUE_MS - 120_000 }));

/** Advances the time to this many seconds after the report is due. */
const runTo = (seconds: number) => vi.advanceTimersByTimeAsync(DUE_MS + seconds * 1_000 - Date.now());
const badOption = (text: string) =>
  expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(text) });

async function start(options: Partial<ReplicaOptions> = {}): Promise<Jobs> {
  const jobs = await startJobs({ record: new MemoryRecord(), ...options });
  cleanups.push(() => Promise.all([jobs.stop({ crashed: true }), vi.advanceTimersByTimeAsync(120_000)]));
  return jobs.on('warning', () => {}).on('error', () => {});
}

/** Starts two instances with a job that ignores its signal, and returns one second into its run. */
async function duringRun(
  jobMs: number,
  replica: Partial<ReplicaOptions> = {},
  options: Partial<ScheduleOptions> = {},
) {
  const record = new MemoryRecord();
  const attempts: { jobs: Jobs; signal: AbortSignal }[] = [];
  for (const label of ['a', 'b']) {
    const jobs = await start({ record, label, ...replica });
    jobs.schedule({ ...REPORT, ...options }, ({ signal }) => {
      attempts.push({ jobs, signal });
      return new Promise((done) => setTimeout(done, jobMs));
    });
  }
  await runTo(1);
  return { record, attempts, ...attempts[0]! };
}

test('startJobs resolves to a running replica, on which two awaited schedules both run', async () => {
  const jobs = await start();
  const [first, second] = [vi.fn(), vi.fn()];
  expect(jobs).toBeInstanceOf(Replica);
  expect(await jobs.schedule(REPORT, first)).toBeUndefined();
  await jobs.schedule({ ...REPORT, name: 'cleanup' }, second);
  await runTo(1);
  expect(first).toHaveBeenCalledOnce();
  expect(second).toHaveBeenCalledOnce();
});

test('stop() waits for a 20-minute run, which is neither aborted nor repeated', async () => {
  const { jobs, signal, attempts } = await duringRun(1_200_000);
  const stopped = vi.fn();
  void jobs.stop().then(stopped);
  await runTo(1_199);
  expect(signal.aborted).toBe(false);
  expect(stopped).not.toHaveBeenCalled();
  await runTo(1_300);
  expect(stopped).toHaveBeenCalled();
  expect(attempts).toHaveLength(1);
});

test.each([
  [60, {}, {}],
  [60, {}, { runLeaseMs: undefined, record: undefined }],
  [100, { leaderTimeoutMs: 50_000 }, {}],
  [20, {}, { runLeaseMs: 20_000 }],
])('an isolated instance loses its run within %d s, given %j and %j', async (seconds, replica, options) => {
  const { record, jobs, signal, attempts } = await duringRun(600_000, replica, options);
  record.isolate(jobs.label);
  await runTo(0.8 * seconds);
  expect(signal.aborted).toBe(false);
  await runTo(seconds);
  expect(signal.aborted).toBe(true);
  await runTo(2 * seconds);
  expect(attempts).toHaveLength(2);
});

test('an instance with priority 0 requests a run, which another instance performs', async () => {
  const record = new MemoryRecord();
  const [web, worker] = [await start({ record, priority: 0 }), await start({ record })];
  const ranOn: Jobs[] = [];
  for (const jobs of [web, worker]) jobs.schedule(REPORT, () => ranOn.push(jobs));
  await Promise.all([controlSchedule(web, 'report').runNow(), runTo(-60)]);
  expect(ranOn.map((jobs) => jobs === worker)).toEqual([true]);
});

test.each([
  ['cron', 'often'],
  ['maxAttempts', 0],
  ['runLeaseMs', '60000'],
  ['runLeaseMs', null],
  ['retryDelaysMs', 5],
  ['history', 'all'],
  ['record', null],
  ['timezone', 'UTC'],
])('%s: %j throws synchronously, and registers nothing', async (name, value) => {
  const jobs = await start();
  expect(() => jobs.schedule({ ...REPORT, [name]: value }, () => {})).toThrow(badOption(name));
  expect(jobs.metrics().schedules).toBeUndefined();
});

test('missing options, a missing job and a duplicate name throw synchronously', async () => {
  const jobs = await start();
  expect(() => jobs.schedule(undefined as never, () => {})).toThrow(badOption('options'));
  expect(() => jobs.schedule(REPORT, undefined as never)).toThrow(badOption('job'));
  jobs.schedule(REPORT, () => {});
  expect(() => jobs.schedule(REPORT, () => {})).toThrow(badOption('already registered'));
});

test('with the lease in a custom record, a schedule needs a record of its own', async () => {
  const [lease, record] = [new MemoryRecord(), new MemoryRecord()];
  const custom: SharedRecord = { read: lease.read.bind(lease), swap: lease.swap.bind(lease) };
  const jobs = await start({ record: custom });
  expect(() => jobs.schedule(REPORT, () => {})).toThrow(badOption('custom record'));
  jobs.schedule({ ...REPORT, record }, () => {});
  await runTo(1);
  expect(record.value).toContain('succeeded');
});

test.each([
  [{}, 1],
  [{ stopOnSignals: false }, 0],
])('%j adds %d SIGTERM listeners', async (options, count) => {
  const before = process.listenerCount('SIGTERM');
  await start(options);
  expect(process.listenerCount('SIGTERM') - before).toBe(count);
});

test('startJobs rejects without a record', async () => {
  await expect(startJobs(undefined as never)).rejects.toEqual(badOption('record must be'));
});

test('a failed start leaves no listener or timer behind', async () => {
  const before = process.listenerCount('SIGTERM');
  const record = Object.assign(new MemoryRecord(), { value: '{"other":1}' });
  await expect(startJobs({ record })).rejects.toMatchObject({ code: expect.stringMatching(/^STORE_/) });
  expect(process.listenerCount('SIGTERM')).toBe(before);
  expect(vi.getTimerCount()).toBe(0);
});

test('a stopped replica ignores a schedule with a warning, and accepts it after a restart', async () => {
  const [job, warn] = [vi.fn(), vi.fn()];
  const jobs = (await start()).on('warning', warn);
  await Promise.all([jobs.stop(), runTo(-100)]);
  jobs.schedule(REPORT, job);
  await runTo(-90);
  expect(vi.getTimerCount()).toBe(0);
  expect(warn).toHaveBeenCalledExactlyOnceWith({
    code: 'JOB_NOT_RUNNING',
    message: expect.stringContaining('has stopped'),
  });
  await jobs.start();
  jobs.schedule(REPORT, job);
  await runTo(1);
  expect(job).toHaveBeenCalledOnce();
});
