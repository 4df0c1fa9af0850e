import type { JobsReport } from './schedules.ts';

/** Says which states an instance cannot read, with one sentence for each reason. The page and the CLI show it. */
export function describeUnreadable({
  instance,
  schedules,
}: Pick<JobsReport, 'instance' | 'schedules'>): readonly string[] {
  const unreadables = schedules.flatMap(({ name, unreadable }) =>
    unreadable ? { name, ...unreadable } : [],
  );
  return [...Map.groupBy(unreadables, ({ reason }) => reason)].map(([reason, group]) => {
    const subject = group.length === 1 ? JSON.stringify(group[0]?.name) : `${group.length} schedules`;
    return `The state of ${subject} cannot be read on ${instance}${reason === undefined ? '.' : `: ${reason}`}`;
  });
}
