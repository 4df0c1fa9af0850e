// Says what a handover or a shutdown is waiting for.

const MAX_NAMED = 3;

/** Joins the first few of `names`, because a process can have thousands of jobs. */
export function listSome(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '';
  return names.slice(0, MAX_NAMED).join(', ') + more;
}

/** A handover that a leader has begun. */
export interface PendingHandover {
  /** See `JobRunner.awaited`. */
  readonly awaited: readonly string[];
  readonly handoverMs: number;
}

export function describeHandover({ awaited, handoverMs }: PendingHandover): string {
  if (awaited.length === 0) return 'It is waiting for a successor to take over';
  return `It is waiting for ${listSome(awaited)}, for at most ${handoverMs} ms in all (handoverMs)`;
}

/** @param awaited the jobs and scheduled runs that a shutdown is waiting for */
export function describeStopWait(awaited: readonly string[], isStoreBusy: boolean): string {
  if (awaited.length > 0) return listSome(awaited);
  return isStoreBusy ? 'its store' : 'a reply, or for its connections to close';
}
