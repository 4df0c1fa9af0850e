import type { LeaderContext } from '../runtime/jobs/types.js';
import type { ScheduleContext } from '../schedule/options.js';
import type { LeaderCronOptions } from './options.js';

/** A decorator for a method that takes a `Context` or no argument. */
export type JobDecorator<Context> = <Method extends (context: Context) => unknown>(
  target: object,
  key: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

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
  return (target, key) => addMark(target, { key, schedule: { cron, options } });
}

/**
 * Calls a method of a provider or controller each time this instance becomes the leader. The method must end
 * when its `signal` aborts. If it throws, the error is logged and the method is retried, preferably on
 * another instance.
 */
export function WhileLeader(): JobDecorator<LeaderContext> {
  return (target, key) => addMark(target, { key });
}

/** Returns the marks of a prototype, or of a class for its static methods, without inherited ones. */
export function ownMarks(target: object): readonly Mark[] {
  return Object.getOwnPropertyDescriptor(target, MARKS)?.value ?? [];
}

/** Marks the prototype, because another decorator may replace the function without copying its metadata. */
function addMark(target: object, mark: Mark): void {
  Object.defineProperty(target, MARKS, { value: [...ownMarks(target), mark], configurable: true });
}
