/**
 * Runs methods of a NestJS application on one instance. Import {@link RaftbeatModule} once, and mark the
 * methods with {@link LeaderCron}, {@link LeaderInterval} or {@link WhileLeader}. Requires NestJS 9.4 to 12,
 * and `croner`.
 *
 * @module raftbeat/nestjs
 */

export type { LeaderContext } from '../runtime/jobs/types.ts';
export type { ScheduleContext } from '../schedule/types.ts';
export { type JobDecorator, LeaderCron, LeaderInterval, WhileLeader } from './decorators.ts';
export { ELECTOR } from './elector.ts';
export { RaftbeatModule } from './module.ts';
export type {
  CronDefaults,
  LeaderCronOptions,
  RaftbeatOptions,
  ScheduledMethodOptions,
  SharedOptions,
} from './options.ts';
