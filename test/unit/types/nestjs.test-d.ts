import {
  LeaderCron,
  type LeaderCronOptions,
  LeaderInterval,
  type RaftbeatOptions,
  WhileLeader,
} from 'raftbeat/nestjs';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { assertType, expectTypeOf, test } from 'vitest';

test('the decorators can be composed like @Cron, and share an object of options', () => {
  const options = { timeZone: 'UTC', waitForCompletion: true };
  expectTypeOf(LeaderCron('@daily', options)).toExtend<MethodDecorator>();
  expectTypeOf(LeaderInterval('sync', 1_000, options)).toExtend<MethodDecorator>();
  expectTypeOf(WhileLeader()).toExtend<MethodDecorator>();
});

test('the options of a method can be shared with the module and with schedule()', () => {
  const common: LeaderCronOptions = { maxAttempts: 3 };
  assertType<RaftbeatOptions>({ schedules: common });
  assertType<ScheduleOptions>({ ...common, name: 'report', cron: '@daily' });
});

test('options that are inferred from a decorator can be shared too', () => {
  expectTypeOf<Parameters<typeof LeaderCron>[1]>().toEqualTypeOf<LeaderCronOptions | undefined>();
  expectTypeOf<Parameters<typeof LeaderInterval>>().toEqualTypeOf<
    [name: string, ms: number, options?: Omit<LeaderCronOptions, 'name'> | undefined]
  >();
});

test('each form of a decorator takes a record, and can be wrapped', () => {
  const record = (_self: { db: string }) => new MemoryRecord();
  LeaderCron('@daily', { record });
  LeaderInterval(1_000, { record });
  LeaderInterval('sync', 1_000, { record });
  const wrapped: typeof LeaderCron = (cron, options) => LeaderCron(cron, { timeZone: 'UTC', ...options });
  expectTypeOf(wrapped('@daily')).toExtend<MethodDecorator>();
});

test('a method must take the context or nothing', () => {
  const decorator = LeaderCron('@daily');
  decorator({}, 'send', { value: () => {} });
  decorator({}, 'send', { value: (context: { scheduledAt: Date }) => context });
  // @ts-expect-error: the method would read its context as `force`.
  decorator({}, 'sync', { value: (force: boolean = false) => force });
  expectTypeOf(decorator).returns.toBeVoid();
});
