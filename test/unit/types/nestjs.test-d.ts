import { LeaderCron, LeaderInterval, WhileLeader } from 'raftbeat/nestjs';
import { expectTypeOf, test } from 'vitest';

test('the decorators can be composed like @Cron, and share an object of options', () => {
  const options = { timeZone: 'UTC', waitForCompletion: true };
  expectTypeOf(LeaderCron('@daily', options)).toExtend<MethodDecorator>();
  expectTypeOf(LeaderInterval('sync', 1_000, options)).toExtend<MethodDecorator>();
  expectTypeOf(WhileLeader()).toExtend<MethodDecorator>();
});

test('a method must take the context or nothing', () => {
  const decorator = LeaderCron('@daily');
  decorator({}, 'send', { value: () => {} });
  decorator({}, 'send', { value: (context: { scheduledAt: Date }) => context });
  // @ts-expect-error: the method would read its context as `force`.
  decorator({}, 'sync', { value: (force: boolean = false) => force });
  expectTypeOf(decorator).returns.toBeVoid();
});
