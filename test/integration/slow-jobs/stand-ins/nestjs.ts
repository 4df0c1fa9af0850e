import * as real from 'raftbeat/nestjs';
import { CRON, slowJob } from './job.ts';

export * from 'raftbeat/nestjs';

export function LeaderCron(_cron: string, options?: real.LeaderCronOptions) {
  return (target: object, key: string, descriptor: PropertyDescriptor) =>
    real.LeaderCron(CRON, options)(target, key, Object.assign(descriptor, { value: slowJob }));
}
