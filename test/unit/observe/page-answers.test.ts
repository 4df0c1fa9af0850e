// How the status page combines the answers of instances behind a load balancer.
import type { JobsReport, ScheduleReport } from 'raftbeat/dashboard';
import { expect, test } from 'vitest';
import { Answers } from '../../../src/observe/page/answers.ts';
import { pollersOf } from '../../../src/observe/page/pollers.ts';
import { attemptOf, failedSchedule, reportOf, scheduleOf } from '../../support/dashboard/reports.ts';

const from = (instance: string, changes: Partial<JobsReport> = {}, ...schedules: ScheduleReport[]) => ({
  ...reportOf(schedules, { instance, ...changes }),
  controls: true,
});

/** Returns the view after each of the answers, which arrive once a second. */
function viewsOf(...reports: ReturnType<typeof from>[]) {
  const answers = new Answers();
  return reports.map((report, second) => answers.add(report, second * 1_000));
}

const shown = (...reports: ReturnType<typeof from>[]) =>
  viewsOf(...reports)
    .map(({ report }) => report.instance)
    .join('');

test('stays with one follower until the leader answers, and then with the leader for five seconds', () => {
  expect(shown(...[...'bcabcbcbc'].map((instance) => from(instance)))).toBe('bbaaaaaac');
});

test('leaves the leader as soon as another instance names a new one', () => {
  expect(shown(from('a'), from('b', { leader: 'c' }), from('c', { leader: 'c' }))).toBe('abc');
});

test('shows a stopped instance only if no running one has answered', () => {
  const stopped = from('b', { isRunning: false, leader: null });
  expect(shown(stopped, from('a'), stopped)).toBe('baa');
});

test("keeps an instance's job faults for a minute, with their age", () => {
  const answers = new Answers();
  const fault = { state: 'failed', message: 'it threw' } as const;
  answers.add(from('b', { jobFaults: [fault] }), 0);
  expect(answers.add(from('a'), 1_000).faults).toEqual([{ ...fault, instance: 'b', ageMs: null }]);
  expect(answers.add(from('a'), 60_000)).toMatchObject({ instances: 2, faults: [{ ageMs: 60_000 }] });
  expect(answers.add(from('a'), 60_001)).toMatchObject({ instances: 1, faults: [] });
});

test('adds a schedule that the leader lacks, and a fault that only a follower has', () => {
  const hung = scheduleOf('old', undefined, { fault: { state: 'hung', message: 'it hangs' } });
  const views = viewsOf(from('a', {}, scheduleOf('old')), from('b', {}, hung, scheduleOf('new')));
  expect(views[1]?.schedules).toEqual([hung, scheduleOf('new')]);
});

test('ignores the fault of a follower that has not seen the latest run', () => {
  const repaired = scheduleOf('report', [attemptOf(0, { attempt: 2 })]);
  expect(viewsOf(from('a', {}, repaired), from('b', {}, failedSchedule('report')))[1]?.schedules).toEqual([
    repaired,
  ]);
});

test('prefers a follower that can read the state, and still names the one that cannot', () => {
  const unread = scheduleOf('report', [], { unreadable: { wasRead: false } });
  expect(viewsOf(from('b', {}, unread), from('c', {}, scheduleOf('report')))[1]).toMatchObject({
    schedules: [scheduleOf('report')],
    unreadable: ['The state of "report" cannot be read on b.'],
  });
});

test('lists a job once, however many instances report it', () => {
  const jobFaults = [{ job: 'orders', state: 'retrying', message: 'it threw' }] as const;
  const on = (instance: string, state: 'running' | 'waiting') =>
    from(instance, {
      jobFaults,
      jobs: [
        { name: 'mail', state },
        { name: 'orders', state: 'retrying' },
      ],
    });
  expect(pollersOf(viewsOf(on('b', 'waiting'), on('a', 'running'))[1]!)).toMatchObject([
    { name: 'orders', state: 'retrying', faults: [{ instance: 'b' }, { instance: 'a' }] },
    { name: 'mail', state: 'running', instance: 'a', faults: [] },
  ]);
});
