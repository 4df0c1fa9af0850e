import type { InstanceFault, View } from './answers.js';
import { statusOf, troubleOf } from './diagnosis.js';
import { badge, find, html, show } from './dom.js';
import { count, long, number } from './format.js';

/** Shows how many jobs are in trouble, and the faults of `whileLeader` jobs, which are local to an instance. */
export function showJobs({ report, schedules, faults, instances }: View): void {
  const troubled = faults.length + schedules.filter((schedule) => troubleOf(schedule) !== null).length;
  const isLeaderless = report.kind !== 'host' && report.leader === null;
  const calm = isLeaderless ? 'Waiting for a leader' : 'No problems reported';
  show(
    'verdict',
    troubled === 0 ? calm : `${count(troubled, 'job')} ${troubled === 1 ? 'needs' : 'need'} attention`,
  );
  find('verdict').classList.toggle('alarm', troubled > 0);
  const tally = new Map<string, number>();
  for (const [status] of schedules.map(statusOf)) tally.set(status, (tally.get(status) ?? 0) + 1);
  const parts = [...tally].sort().map(([status, times]) => `${number(times)} ${status}`);
  const sentences = [
    schedules.length === 0
      ? 'No schedules are registered.'
      : `${count(schedules.length, 'schedule')}: ${parts.join(', ')}.`,
    isLeaderless && schedules.length > 0 && 'Without a leader, nothing runs and their state may be outdated.',
    instances > 1 && `${instances} instances answered in the last minute.`,
  ];
  show('counts', sentences.filter(Boolean).join(' '));
  show('faults', ...faults.map(itemOf));
}

function itemOf({ state, message, group, instance, ageMs }: InstanceFault): Element {
  return html(
    'li',
    { 'data-key': instance },
    badge([state, state === 'retrying' ? 'fair' : 'bad']),
    ' on ',
    html('b', '', instance),
    group !== undefined && html('span', '', `, in group ${group}`),
    ageMs !== null && html('span', 'quiet', `, as of ${long(ageMs)} ago`),
    html('p', 'error', message),
  );
}
