import type { JobsReport } from './schedules.ts';

/** Says that the instance has registered no work, or returns null. That is not a fault: it may work after `elect()`. */
export function describeNoJobs(report: Omit<JobsReport, 'metrics'>): string | null {
  const { instance, leader, isRunning, jobs = [], schedules } = report;
  if (!isRunning || jobs.length > 0 || schedules.length > 0) return null;
  return `${instance === leader ? 'The leader' : 'This instance'} has no whileLeader job or schedule`;
}
