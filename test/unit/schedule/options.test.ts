import { startJobs } from 'raftbeat/jobs';
import { Replica } from 'raftbeat/replicas';
import { type ScheduleOptions, schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { A, B, C } from '../../support/constants.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';
import { World } from '../../support/virtual/time.ts';

const badOption = (text: string) => ({ code: 'BAD_OPTION', message: expect.stringContaining(text) });

test.each(
  Object.entries({
    cron: [
      '',
      undefined,
      '* * * *',
      '0 0 0 * * * 2030',
      '61 * * * *',
      '0 0 30 2 *',
      '2030-01-01T00:00:00',
      '0 03:00 * * *',
      '@reboot',
    ],
    timeZone: ['', 'Europe/Berlim', null, 60],
    timezone: ['Europe/Berlin'],
    name: ['', undefined, 'a\nb'],
    maxAttempts: [0, 1.5, '3'],
    catchUp: ['all', 'constructor', -1, Infinity, true],
    timeoutMs: [0, Number.NaN, '100'],
    retryDelaysMs: [5_000, null, [1, -1], ['1m'], [Number.NaN], [Infinity]],
    runLeaseMs: ['1m', -1, Infinity],
    maxAbandoned: [-1, 1.5, '3', true, null],
    firstRun: [true],
    history: [false, 'off'],
    record: [{}, null, { swap() {} }],
    signal: [new AbortController()],
  }).flatMap(([option, values]) => values.map((value) => [option, value] as const)),
)('schedule() rejects an invalid option without waiting for a leader (%s: %j)', async (option, value) => {
  const options = { [option]: value } as Partial<ScheduleOptions>;
  const added = new ScheduleCluster([A, B, C]).add(options);
  await expect(added).rejects.toMatchObject(badOption(option));
  await expect(added).rejects.not.toThrow('expected ,');
});

test.each([
  ['0 3 * * *', '2023-11-15T03:00Z'],
  [' 30  0 03 * * *\n', '2023-11-15T03:00:30Z'],
  ['0/5 * * * *', '2023-11-14T22:15Z'],
  ['0 0 9 ? * MON', '2023-11-20T09:00Z'],
  ['0 0 L * *', '2023-11-30T00:00Z'],
  ['0 0 29 2 *', '2024-02-29T00:00Z'],
  ['@daily', '2023-11-15T00:00Z'],
])('a schedule evaluates the cron expression %j in UTC by default', (cron, next) => {
  const cluster = new ScheduleCluster();
  void cluster.add({ cron });
  expect(cluster.node(A).metrics().schedules).toMatchObject([
    { nextRunAtMs: Date.parse(next), lastRun: null },
  ]);
});

test('the error for an invalid option quotes its value', async () => {
  await expect(new ScheduleCluster().add({ maxAttempts: 1.5 })).rejects.toThrow(/got 1\.5$/);
});

test('the error for a pool that is passed as `record` does not reveal its password', async () => {
  await expect(new ScheduleCluster().add({ record: { password: 'hunter2' } as never })).rejects.toMatchObject(
    {
      code: 'BAD_OPTION',
      message: 'record: expected a SharedRecord, such as the result of inPostgres(pool, name, { schema })',
    },
  );
});

test('the error for an invalid cron expression has the parse error as its cause', async () => {
  const error = await new ScheduleCluster().add({ cron: '61 * * * *' }).catch((reason) => reason);
  expect(error.message).toBe(`cron: cannot parse "61 * * * *": ${error.cause.message}`);
});

test('schedule() requires the `record` option if the node has no registry', async () => {
  await expect(new ScheduleCluster([A], { registry: false }).add()).rejects.toMatchObject(
    badOption('registry'),
  );
});

test('schedule() rejects a duplicate name until the first schedule has stopped', async () => {
  const cluster = new ScheduleCluster();
  const controller = new AbortController();
  const first = cluster.add({ signal: controller.signal });
  await expect(cluster.add()).rejects.toMatchObject(badOption('"report"'));
  await cluster.runTo(11);
  controller.abort();
  await first;
  expect(cluster.node(A).metrics().schedules).toBeUndefined();
  void cluster.add();
  await cluster.runTo(21);
  expect(cluster.ticks()).toEqual([10, 20]);
});

test.each<[string, (node: never) => Promise<void>]>([
  ['raft', () => schedule({} as never, { name: 'report', cron: '@daily' }, () => {})],
  ['raft', () => schedule(undefined as never, { name: 'report', cron: '@daily' }, () => {})],
  ['options', (node) => schedule(node, null as never, () => {})],
  ['options', (node) => schedule(node, '@daily' as never, () => {})],
  ['job', (node) => schedule(node, { name: 'report', cron: '@daily' }, undefined as never)],
  ['signal', (node) => schedule(node, { name: 'report', cron: '@daily', signal: null as never }, () => {})],
  [
    'record',
    (node) => schedule(node, { name: 'report', cron: '@daily', record: { read() {} } as never }, () => {}),
  ],
])('schedule() rejects an invalid `%s` with an error that names the argument', async (name, call) => {
  await expect(call(new ScheduleCluster().node(A) as never)).rejects.toMatchObject(badOption(`${name}:`));
});

test('schedule() on a replica requires the `record` option, and the error does not suggest the registry', async () => {
  const replica = new Replica({ label: A, record: new MemoryRecord(), clock: new World().host() });
  await expect(schedule(replica, { name: 'report', cron: '@daily' }, () => {})).rejects.toThrow(
    /-schedules`, .*\)\. If you use startJobs, call jobs\.schedule\(\) instead$/,
  );
});

test.each([
  [{ tz: 'Europe/Berlin' }, 'schedule has no option "tz"; did you mean "timeZone"?'],
  [{ runLeaseMS: 1 }, 'schedule has no option "runLeaseMS"; did you mean "runLeaseMs"?'],
  [{ catchUpp: 1 }, 'schedule has no option "catchUpp"; did you mean "catchUp"?'],
  [{ timeout: 5 }, 'schedule has no option "timeout"; did you mean "timeoutMs"?'],
  [
    { retryLimit: 0 },
    'schedule has no option "retryLimit"; did you mean "maxAttempts"? It counts the first attempt too',
  ],
  [{ owner: 'me' }, expect.stringMatching(/no option "owner"; remove it. The options are name, cron, /)],
])('schedule() and jobs.schedule() reject the unknown option %j', async (options, message) => {
  const error = { code: 'BAD_OPTION', message };
  await expect(new ScheduleCluster().add(options as never)).rejects.toMatchObject(error);
  const jobs = await startJobs({
    record: new MemoryRecord(),
    clock: new World().host(),
    stopOnSignals: false,
  });
  expect(() => jobs.schedule({ name: 'report', cron: '@daily', ...options }, () => {})).toThrow(
    expect.objectContaining(error),
  );
});

test('an unknown option that is undefined is accepted', () => {
  const cluster = new ScheduleCluster();
  void cluster.add({ tz: undefined } as never);
  expect(cluster.node(A).metrics().schedules).toHaveLength(1);
});

test.each(
  Object.entries({
    timeZone: ['zone', 'utcOffset'],
    cron: ['pattern', 'cronTime', 'every', 'interval'],
    maxAttempts: ['attempts', 'retry', 'retries', 'maxRetries'],
    retryDelaysMs: ['backoff', 'retryDelay'],
    firstRun: ['runOnInit', 'immediately'],
  }),
)('the names that other schedulers have for %s are translated', async (option, names) => {
  for (const name of names)
    await expect(new ScheduleCluster().add({ [name]: 1 })).rejects.toThrow(`did you mean "${option}"?`);
});
