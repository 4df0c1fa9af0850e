// Combines what the instances say about their `whileLeader` jobs, so that the page lists each job once.
import type { InstanceFault, InstanceJob, View } from './answers.ts';

/** If instances differ, the earliest of these states stands for the job. */
const STATES: readonly InstanceJob['state'][] = [
  'hung',
  'running',
  'failed',
  'retrying',
  'returned',
  'waiting',
];

export interface Poller extends InstanceJob {
  readonly key: string;
  readonly faults: readonly InstanceFault[];
}

/** Returns the jobs with faults first. */
export function pollersOf({ jobs, faults }: Pick<View, 'jobs' | 'faults'>): readonly Poller[] {
  const pollers = new Map<string, Poller>();
  const add = (id: string, job: InstanceJob, ...added: readonly InstanceFault[]): void => {
    const key = JSON.stringify([job.group, id]);
    const known = pollers.get(key);
    const shown = known && STATES.indexOf(known.state) <= STATES.indexOf(job.state) ? known : job;
    pollers.set(key, { ...shown, key, faults: [...(known?.faults ?? []), ...added] });
  };
  for (const job of jobs) add(job.name, job);
  for (const fault of faults)
    add(fault.job ?? fault.message, { ...fault, name: fault.job ?? 'unnamed' }, fault);
  return [...pollers.values()].sort((a, b) => Math.sign(b.faults.length) - Math.sign(a.faults.length));
}
