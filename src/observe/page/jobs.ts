import { describeNoJobs } from '../../wire/no-jobs.ts';
import { MAX_LISTED_JOBS, type ScheduleReport } from '../../wire/schedules.ts';
import type { InstanceFault, View } from './answers.ts';
import { labelsOf, troubleOf } from './diagnosis.ts';
import { badge, find, html, show } from './dom.ts';
import { count, long, number, type Tone, UNKNOWN } from './format.ts';
import { membersOf, troubledMembersOf } from './members.ts';
import { type Poller, pollersOf } from './pollers.ts';
import { isHandingOver } from './report.ts';

const TONES: Readonly<Record<Poller['state'], Tone>> = {
  running: 'good',
  waiting: 'neutral',
  returned: 'neutral',
  retrying: 'fair',
  failed: 'bad',
  hung: 'bad',
};

/** Shows how many jobs are in trouble, and lists the `whileLeader` jobs. */
export function showJobs(view: View): void {
  const { schedules, isOutdated } = view;
  const pollers = pollersOf(view);
  const troubled =
    pollers.filter(({ faults }) => faults.length > 0).length +
    schedules.filter((schedule) => troubleOf(schedule) !== null).length;
  show('faults', ...pollers.map((poller) => drawPoller(poller, isOutdated)));
  if (isOutdated) showUnknown(troubled);
  else showVerdict(view, troubled);
}

function showVerdict({ report, schedules, unreadable, instances }: View, troubled: number): void {
  const isLeaderless = report.kind !== 'host' && report.leader === null;
  const members = membersOf(report);
  const alarms = [
    unreadable.length > 0 && 'The state cannot be read',
    describeAttention(troubled, 'job'),
    !isLeaderless && describeAttention(troubledMembersOf(members).length, 'member'),
  ].filter(Boolean);
  const waiting = isHandingOver(report) ? 'Handing over leadership' : 'Waiting for a leader';
  const noJobs = describeNoJobs(report);
  // Another instance may know of a failed job, or of a lost run that a success cleared before this one read it.
  const calm =
    members?.failuresTolerated === null
      ? 'The members’ state is unknown'
      : (noJobs ?? 'No problems seen by this instance');
  const verdict = alarms.join('; ') || (isLeaderless ? waiting : calm);
  show('verdict', verdict);
  find('verdict').classList.toggle('alarm', alarms.length > 0);
  show('unreadable', ...unreadable.map((text) => html('p', 'error', text)));
  const tally = new Map<string, number>();
  for (const status of schedules.map(describeLabels)) tally.set(status, (tally.get(status) ?? 0) + 1);
  const parts = [...tally].sort().map(([status, times]) => `${number(times)} ${status}`);
  const sentences = [
    noJobs !== null && noJobs !== verdict && `${noJobs}.`,
    schedules.length === 0
      ? 'No schedules are registered.'
      : `${count(schedules.length, 'schedule')}: ${parts.join(', ')}.`,
    isLeaderless &&
      schedules.length > 0 &&
      `${isHandingOver(report) ? 'During a handover' : 'Without a leader'}, no run starts.`,
    report.jobs?.length === MAX_LISTED_JOBS && `Only the first ${MAX_LISTED_JOBS} jobs are listed.`,
    instances > 1 && `${instances} instances answered in the last minute.`,
  ];
  show('counts', sentences.filter(Boolean).join(' '));
}

/** Joins a schedule's labels, as in "failed (paused)", so that it is counted once. */
function describeLabels(schedule: ScheduleReport): string {
  const [status, ...others] = labelsOf(schedule).map(([text]) => text);
  return others.length === 0 ? `${status}` : `${status} (${others.join(', ')})`;
}

/** An alarm about jobs stays, in the past tense, but the absence of one is no longer known. */
function showUnknown(troubled: number): void {
  show('verdict', troubled > 0 ? `${count(troubled, 'job')} needed attention` : 'Unknown');
  find('verdict').classList.toggle('alarm', troubled > 0);
  show('counts', 'The current state of the jobs and schedules is unknown.');
  show('unreadable');
}

function describeAttention(troubled: number, noun: string): string | false {
  return troubled > 0 && `${count(troubled, noun)} ${troubled === 1 ? 'needs' : 'need'} attention`;
}

function drawPoller({ key, name, group, state, instance, faults }: Poller, isOutdated: boolean): Element {
  const remark = isOutdated
    ? `, last reported as ${state}`
    : state === 'waiting'
      ? ', which is not the leader'
      : '';
  return html(
    'li',
    { 'data-key': key },
    html('b', '', html('bdi', '', name)),
    group !== undefined && ` in group ${group}`,
    ' ',
    badge(isOutdated ? UNKNOWN : [state, TONES[state]]),
    html('span', 'quiet', ` on ${instance}${remark}`),
    ...[...new Set(faults.map(({ message }) => message))].map((message) => {
      const places = faults
        .filter((fault) => fault.message === message)
        .map(placeOf)
        .join(', ');
      const needsPlace = faults.length > 1 || places !== instance;
      return html('p', 'error', needsPlace && html('span', 'quiet', `On ${places}: `), message);
    }),
  );
}

function placeOf({ instance, ageMs }: InstanceFault): string {
  return ageMs === null ? instance : `${instance} (${long(ageMs)} ago)`;
}
