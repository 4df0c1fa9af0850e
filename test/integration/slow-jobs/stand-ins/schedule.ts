import * as real from 'raftbeat/schedule';
import { CRON, slowJob } from './job.js';

export * from 'raftbeat/schedule';

export const schedule: typeof real.schedule = (raft, options) =>
  real.schedule(raft, { ...options, cron: CRON }, slowJob);
