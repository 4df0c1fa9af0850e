import type { LeaderContext } from '../runtime/jobs/types.ts';
import type { ScheduleContext } from '../schedule/types.ts';
import { expectModule } from './missing-module.ts';
import type { LeaderCronOptions, ScheduledMethodOptions } from './options.ts';

/**
 * A decorator for a method that takes a `Context` or no argument. With two signatures, it is also assignable to
 * `MethodDecorator`, which `applyDecorators` requires.
 */
export interface JobDecorator<Context> {
  <Method extends (context: Context) => unknown>(
    target: object,
    key: symbol,
    descriptor: TypedPropertyDescriptor<Method>,
  ): void;
  <Method extends (context: Context) => unknown>(
    target: object,
    key: string | symbol,
    descriptor: TypedPropertyDescriptor<Method>,
  ): void;
}

/** One use of a decorator. It is validated at bootstrap, when its provider and module are known. */
export interface Mark {
  readonly key: string | symbol;
  /** Absent for `@WhileLeader`. */
  readonly schedule?: Timing & { readonly options: ScheduledMethodOptions };
}

/** When a method runs, as given to `@LeaderCron` or `@LeaderInterval`. */
type Timing = { readonly cron: string } | { readonly intervalMs: unknown; readonly name: string | undefined };

/** A registered symbol, because a library of the application may load another copy of this package. */
const MARKS = Symbol.for('raftbeat: NestJS jobs');

/**
 * Runs a method of a provider or controller on the leader, at each time that matches `cron`. It replaces
 * `@Cron` of `@nestjs/schedule`, and has the same defaults: the host's time zone, one attempt, and no
 * catch-up after downtime. An option that it cannot honor fails the application's bootstrap.
 *
 * @example
 * ```ts
 * import { Injectable } from '@nestjs/common';
 * import { LeaderCron, type ScheduleContext } from 'raftbeat/nestjs';
 *
 * @Injectable()
 * export class Reports {
 *   @LeaderCron('0 3 * * *', { timeZone: 'Europe/Berlin' })
 *   send({ scheduledAt }: ScheduleContext): void {
 *     console.log('sending the report for', scheduledAt);
 *   }
 * }
 * ```
 */
export function LeaderCron(cron: string, options?: ScheduledMethodOptions): JobDecorator<ScheduleContext>;
/** The signature that `Parameters` infers. Without `record`, its options also fit `schedules` and `schedule`. */
export function LeaderCron(cron: string, options?: LeaderCronOptions): JobDecorator<ScheduleContext>;
export function LeaderCron(
  cron: string,
  options: ScheduledMethodOptions = {},
): JobDecorator<ScheduleContext> {
  return marking({ schedule: { cron, options } });
}

/**
 * Runs a method of a provider or controller on the leader every `ms` milliseconds. It replaces `@Interval` of
 * `@nestjs/schedule`, and has the options and defaults of {@link LeaderCron}. Runs are due at the multiples of
 * `ms` since 1970, so a deploy does not move them. The bootstrap fails unless `ms` is a multiple of 1,000.
 *
 * @example
 * ```ts
 * import { Injectable } from '@nestjs/common';
 * import { LeaderInterval } from 'raftbeat/nestjs';
 *
 * @Injectable()
 * export class Feeds {
 *   @LeaderInterval(90 * 60_000, { catchUp: 'latest' })
 *   sync(): void {
 *     console.log('syncing the feeds');
 *   }
 * }
 * ```
 */
export function LeaderInterval(ms: number, options?: ScheduledMethodOptions): JobDecorator<ScheduleContext>;
/** Runs a method on the leader every `ms` milliseconds, as the schedule `name`. */
export function LeaderInterval(
  name: string,
  ms: number,
  options?: Omit<ScheduledMethodOptions, 'name'>,
): JobDecorator<ScheduleContext>;
/** The signature that `Parameters` infers. Without `record`, its options also fit `schedules` and `schedule`. */
export function LeaderInterval(
  name: string,
  ms: number,
  options?: Omit<LeaderCronOptions, 'name'>,
): JobDecorator<ScheduleContext>;
export function LeaderInterval(...args: unknown[]): JobDecorator<ScheduleContext> {
  const name = typeof args[0] === 'string' && args.length > 1 ? args[0] : undefined;
  const [intervalMs, options = {}] = name === undefined ? args : args.slice(1);
  return marking({ schedule: { intervalMs, name, options: options as ScheduledMethodOptions } });
}

/**
 * Calls a method of a provider or controller each time this instance becomes the leader. The method must end
 * when its `signal` aborts. If it throws, the error is logged and the method is retried, preferably on
 * another instance.
 *
 * @example
 * ```ts
 * import { setTimeout } from 'node:timers/promises';
 * import { Injectable } from '@nestjs/common';
 * import { type LeaderContext, WhileLeader } from 'raftbeat/nestjs';
 *
 * @Injectable()
 * export class Outbox {
 *   @WhileLeader()
 *   async poll({ signal }: LeaderContext): Promise<void> {
 *     while (!signal.aborted) {
 *       console.log('polling the outbox');
 *       await setTimeout(500, null, { signal });
 *     }
 *   }
 * }
 * ```
 */
export function WhileLeader(): JobDecorator<LeaderContext> {
  return marking({});
}

/** Returns the marks of a prototype, or of a class for its static methods, without inherited ones. */
export function ownMarks(target: object): readonly Mark[] {
  const declared = declaredMarks(target);
  const copied = Reflect.ownKeys(target).flatMap((key) => {
    const method: unknown = Object.getOwnPropertyDescriptor(target, key)?.value;
    const mark: Mark | undefined =
      typeof method === 'function' ? Reflect.getOwnMetadata(MARKS, method) : undefined;
    return mark?.key === key && !declared.some((other) => other.key === key) ? [mark] : [];
  });
  return [...declared, ...copied];
}

function declaredMarks(target: object): readonly Mark[] {
  return Object.getOwnPropertyDescriptor(target, MARKS)?.value ?? [];
}

/**
 * Marks the prototype, because another decorator may replace the function without copying its metadata. Also
 * marks the function, because mixins and tracing tools copy methods to other prototypes.
 */
function marking(job: Omit<Mark, 'key'>): MethodDecorator {
  return (target, key, descriptor) => {
    expectModule();
    const mark = { ...job, key };
    Object.defineProperty(target, MARKS, { value: [...declaredMarks(target), mark], configurable: true });
    if (typeof descriptor?.value === 'function') Reflect.defineMetadata(MARKS, mark, descriptor.value);
  };
}
