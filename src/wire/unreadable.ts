import type { JobsReport } from './schedules.ts';

/** Says which states an instance cannot read, with one sentence for each reason. The page and the CLI show it. */
export function describeUnreadable({
  instance,
  schedules,
}: Pick<JobsReport, 'instance' | 'schedules'>): readonly string[] {
  const namesByReason = new Map<string | undefined, string[]>();
  for (const { name, unreadable } of schedules) {
    if (unreadable === undefined) continue;
    const names = namesByReason.get(unreadable.reason) ?? [];
    names.push(name);
    namesByReason.set(unreadable.reason, names);
  }
  return [...namesByReason].map(([reason, names]) => {
    const subject = names.length === 1 ? JSON.stringify(names[0]) : `${names.length} schedules`;
    return `The state of ${subject} cannot be read on ${instance}${reason === undefined ? '.' : `: ${reason}`}`;
  });
}
