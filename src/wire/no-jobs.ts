import type { JobsReport } from './schedules.ts';

/** Says that the instance has neither a job nor a schedule, or returns null. A service may need none, so it is no fault. */
export function describeNoJobs(report: Omit<JobsReport, 'metrics'>): string | null {
  const { instance, leader, isRunning, jobs = [], schedules } = report;
  if (!isRunning || jobs.length > 0 || schedules.length > 0) return null;
  return `${instance === leader ? 'The leader' : 'This instance'} has no jobs`;
}
