import * as real from 'raftbeat/schedule';
import { CRON, slowJob } from './job.ts';

export * from 'raftbeat/schedule';

export const schedule: typeof real.schedule = (raft, options) =>
  real.schedule(raft, { ...options, cron: CRON }, slowJob);
