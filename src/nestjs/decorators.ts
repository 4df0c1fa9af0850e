import type { LeaderContext } from '../runtime/jobs/types.js';
import type { ScheduleContext } from '../schedule/options.js';
import { expectModule } from './missing-module.js';
import type { LeaderCronOptions } from './options.js';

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
  readonly schedule?: { readonly cron: string; readonly options: LeaderCronOptions };
}

/** A registered symbol, because a library of the application may load another copy of this package. */
const MARKS = Symbol.for('raftbeat: NestJS jobs');

/**
 * Runs a method of a provider or controller on the leader, at each time that matches `cron`. It replaces
 * `@Cron` of `@nestjs/schedule`, and has the same defaults: the host's time zone, one attempt, and no
 * catch-up after downtime. An option that it cannot honor fails the application's bootstrap.
 */
export function LeaderCron(cron: string, options: LeaderCronOptions = {}): JobDecorator<ScheduleContext> {
  return marking({ schedule: { cron, options } });
}

/**
 * Calls a method of a provider or controller each time this instance becomes the leader. The method must end
 * when its `signal` aborts. If it throws, the error is logged and the method is retried, preferably on
 * another instance.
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
