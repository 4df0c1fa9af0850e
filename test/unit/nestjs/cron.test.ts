import { RaftNode } from 'raftbeat';
import {
  LeaderCron,
  LeaderInterval,
  type RaftbeatOptions,
  type ScheduleContext,
  type ScheduledMethodOptions,
} from 'raftbeat/nestjs';
import { cancelRun } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { findRegistration } from '../../../src/schedule/registration.ts';
import { fail, START, untilAborted } from '../../support/schedules/schedule-cluster.ts';
import { Application, EVERY_TEN_SECONDS, reports } from './application.ts';

async function registered(options?: ScheduledMethodOptions, schedules?: RaftbeatOptions['schedules']) {
  const app = new Application();
  await app.boot({ providers: [reports([LeaderCron('0 3 * * *', options)])] }, { schedules });
  return findRegistration(app.raft, options?.name ?? 'Reports.send');
}

/** Worker threads ignore changes to TZ, so this replaces what the module reads. */
function setHostZone(timeZone: string | undefined, offsetOf: (month: number) => number = () => 0): void {
  vi.spyOn(Intl.DateTimeFormat.prototype, 'resolvedOptions').mockReturnValueOnce({ timeZone } as never);
  vi.spyOn(Date.prototype, 'getTimezoneOffset').mockImplementation(function (this: Date) {
    return offsetOf(this.getMonth());
  });
}

test('a method runs at each scheduled time with its context, and a failing run starts once', async () => {
  const runs: number[] = [];
  const job = ({ scheduledAt }: ScheduleContext) => runs.push(scheduledAt.getTime() - START) && fail();
  const app = new Application();
  await app.boot({ providers: [reports([LeaderCron(EVERY_TEN_SECONDS)], job)] });
  await app.advance(25_000);
  expect(runs).toEqual([10_000, 20_000]);
});

test('a method can have its own record, which a function gets from its instance', async () => {
  const [shared, own] = [new MemoryRecord(), new MemoryRecord()];
  const create = vi.fn(() => own);
  expect((await registered({}, { record: shared }))?.record).toBe(shared);
  for (const record of [own, create])
    expect((await registered({ record }, { record: shared }))?.record).toBe(own);
  expect(create.mock.calls).toEqual([
    [expect.toSatisfy((instance) => instance.constructor.name === 'Reports')],
  ]);
  await new Application().boot(
    { providers: [reports([LeaderCron('@daily', { record: create })])] },
    { enabled: false },
  );
  expect(create).toHaveBeenCalledOnce();
});

test.each([
  [() => undefined, /^Reports.send in AppModule: record: expected a function that returns/],
  [() => null, /^Reports.send in AppModule: record: expected a function that returns/],
  [() => ({}), /^Reports.send in AppModule: record: expected a SharedRecord/],
])("the bootstrap fails if a method's record function is %s", async (record, problem) => {
  await expect(registered({ record: record as never }, { record: new MemoryRecord() })).rejects.toThrow(
    problem,
  );
});

test('if the elector cannot start, the bootstrap fails and leaves no timer', async () => {
  const app = new Application();
  app.started.mockRejectedValue(new Error('unknown database'));
  const booted = app.boot(
    { providers: [reports([LeaderCron('@daily')])] },
    { schedules: { record: new MemoryRecord() } },
  );
  await expect(app.finish(booted)).rejects.toThrow('unknown database');
  await app.advance(100);
  expect([app.names, app.peers[0]?.host.timers]).toEqual([[], 0]);
});

test('the defaults follow @Cron, also for options that are set to undefined', async () => {
  const unset = { timeZone: undefined, maxAttempts: undefined, catchUp: undefined, utcOffset: undefined };
  setHostZone('Europe/Berlin');
  expect(await registered(unset, unset)).toMatchObject({
    calendar: { timeZone: 'Europe/Berlin' },
    maxAttempts: 1,
    maxCatchUp: 0,
  });
});

test("a method's options override the module's defaults", async () => {
  const defaults = {
    timeZone: 'Asia/Tokyo',
    maxAttempts: 4,
    catchUp: 7,
    timeoutMs: 9,
    history: 'none',
  } as const;
  const own = { name: 'own', catchUp: 'latest', timeoutMs: undefined, waitForCompletion: true } as const;
  expect(await registered(own, defaults)).toMatchObject({
    calendar: { timeZone: 'Asia/Tokyo' },
    maxAttempts: 4,
    maxCatchUp: 1,
    timeoutMs: 9,
    historyMode: 'none',
  });
});

test('maxAbandoned can be set for one method or for all', async () => {
  const defaults = { timeoutMs: 9, maxAbandoned: 3 };
  expect(await registered({}, defaults)).toMatchObject({ maxAbandoned: 3 });
  expect(await registered({ maxAbandoned: Infinity }, defaults)).toMatchObject({ maxAbandoned: Infinity });
});

test.each([
  ['a cron method', LeaderCron('@yearly', { firstRun: 'at-startup' }), undefined, 1],
  ['an interval method', LeaderInterval(86_400_000, { firstRun: 'at-startup' }), undefined, 1],
  ['all methods', LeaderCron('@yearly'), 'at-startup', 1],
  ['all methods but one', LeaderCron('@yearly', { firstRun: 'when-due' }), 'at-startup', 0],
] as const)('firstRun can be set for %s', async (_, decorator, firstRun, runs) => {
  const job = vi.fn();
  const app = new Application();
  await app.boot({ providers: [reports([decorator], job)] }, { schedules: { firstRun } });
  await app.advance(10_000);
  expect(job).toHaveBeenCalledTimes(runs);
});

test('retryDelaysMs raises the default of maxAttempts', async () => {
  const retryDelaysMs = [1_000, 2_000, 3_000];
  expect(await registered({ retryDelaysMs })).toMatchObject({ maxAttempts: 4, retryDelaysMs });
  expect(await registered({}, { retryDelaysMs })).toMatchObject({ maxAttempts: 4 });
});

test('a disabled method registers nothing', async () => {
  expect(await registered({ disabled: true })).toBeUndefined();
  expect(await registered({ disabled: false })).toBeDefined();
});

test.each([undefined, 'Etc/Unknown'])(
  'a host zone named %s counts as UTC only without an offset',
  async (zone) => {
    setHostZone(zone);
    expect(await registered()).toMatchObject({ calendar: { timeZone: 'UTC' } });
    setHostZone(zone, (month) => (month === 6 ? -60 : 0));
    await expect(registered()).rejects.toThrow(/^Reports.send in AppModule: .* Set timeZone/);
    expect(await registered({ timeZone: 'Europe/London' })).toBeDefined();
  },
);

test.each<[unknown, unknown, RegExp]>([
  [new Date(0), {}, /a date is not supported. Use a cron expression/],
  ['*/90 * * * *', {}, /cron: .*step/],
  [null, {}, /cron: expected a cron expression/],
  ['@daily', { utcOffset: 0 }, /utcOffset is not supported. Set timeZone/],
  ['@daily', { utcOffset: 60, disabled: true }, /utcOffset is not supported/],
  ['@daily', { waitForCompletion: false }, /one job at a time. Remove it/],
  ['@daily', { initialDelay: 1 }, /initialDelay is not supported. Remove it/],
  ['@daily', { threshold: 1 }, /threshold is not supported. .*catchUp/],
  ['@daily', { unrefTimeout: true }, /unrefTimeout is not supported. .*RAFTBEAT_DISABLED/],
  ['@daily', { timezone: 'UTC' }, /no option "timezone"; did you mean "timeZone"/],
  ['@daily', { signal: {} }, /no option "signal"; remove it. The options are name, disabled/],
  ['@daily', { runLeaseMS: 1 }, /no option "runLeaseMS"; did you mean "runLeaseMs"/],
  ['@daily', { record: {} }, /AppModule: record: expected a SharedRecord/],
  ['@daily', { timeZone: 'Mars/Olympus' }, /timeZone: expected an IANA time zone/],
  ['@daily', { retryDelaysMs: 1_000 }, /AppModule: retryDelaysMs: expected a list/],
  ['@daily', { history: false }, /AppModule: history: expected/],
  ['@daily', { firstRun: true }, /AppModule: firstRun: expected/],
  ['0 0 10 ? * 2-6', {}, /AppModule: cron: .* write "0 0 10 \? \* MON-FRI"/],
  ['0 3 1-7 * MON', {}, /AppModule: cron: .* write "0 3 1-7 \* \+MON"/],
  ['0 3 * * *', { timeZone: 'BST' }, /AppModule: timeZone: .*Europe\/London/],
  ['@daily', null, /expected an object of options/],
  ['@daily', 'Europe/Berlin', /expected an object of options/],
])('%s with %j fails the bootstrap, whether or not the module is enabled', async (cron, options, problem) => {
  for (const enabled of [true, false]) {
    const app = new Application();
    const booted = app.boot(
      { providers: [reports([LeaderCron(cron as never, options as never)])] },
      { enabled },
    );
    await expect(booted).rejects.toThrow(problem);
    await expect(booted).rejects.toThrow(/^Reports.send in AppModule: /);
    await expect(booted).rejects.toMatchObject({ code: 'BAD_OPTION' });
    expect(app.started).not.toHaveBeenCalled();
  }
});

test.each([
  ['0 0 */1 * 3', '0 0 * * 3'],
  ['0 0 0 1-31 * WED', '0 0 0 * * WED'],
  ['0 0 5 * 0-6', '0 0 5 * *'],
  ['0 0 5 * */1', '0 0 5 * *'],
  ['0 0 1-30 * 1-6', '0 0 1-30 * 1-6'],
  ['0 1/2 * * 1/2', '0 1/2 * * 1-7/2'],
  ['@weekly', '@weekly'],
  ['@weekdays', '@weekdays'],
  ['@weekends', '@weekends'],
  ['@minutely', '@minutely'],
  ['@secondly', '@secondly'],
  ['0 0 1-31 * Wednesday', '0 0 * * Wednesday'],
])('%s means %s, as with @Cron', async (given, cron) => {
  const app = new Application();
  await app.boot({ providers: [reports([LeaderCron(given)])] });
  expect(app.raft.metrics().schedules).toMatchObject([{ cron }]);
});

test('a run can be canceled by the name of its class and method', async () => {
  const job = vi.fn(untilAborted);
  const app = new Application();
  await app.boot({ providers: [reports([LeaderCron(EVERY_TEN_SECONDS, { maxAttempts: 3 })], job)] });
  await app.advance(11_000);
  await app.world.settle(cancelRun(app.raft, 'Reports.send', new Date(START + 10_000)), 1_000);
  await app.advance(5_000);
  expect(job.mock.calls.map(([{ signal }]) => signal.reason.code)).toEqual(['ABORTED']);
});

test('the log does not ask for start(), which the module calls', async () => {
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const app = new Application();
  const elector = () => new RaftNode({ ip: 'a', registry: true, clock: app.world.host(), logger });
  await app.boot({ providers: [reports([LeaderCron(EVERY_TEN_SECONDS)])] }, { elector });
  expect(logger.info).toHaveBeenCalledWith(expect.anything(), expect.stringContaining(') next runs at'));
});
