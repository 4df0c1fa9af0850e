import * as real from 'raftbeat/jobs';
import { CRON, slowJob } from './job.ts';

export const startJobs: typeof real.startJobs = async (options) => {
  const jobs = await real.startJobs(options);
  const { schedule } = jobs;
  jobs.schedule = (given) => schedule({ ...given, cron: CRON }, slowJob);
  return jobs;
};
