import type { JobFault, JobStatus } from '../../wire/metrics-reply.ts';
import type { ScheduleReport } from '../../wire/schedules.ts';
import { describeUnreadable } from '../../wire/unreadable.ts';
import type { Report } from './report.ts';

/** How long an instance's `whileLeader` faults are shown after its last answer. */
const KEEP_MS = 60_000;
/** How long an answer may stand for the state of the cluster while other instances answer. */
const FRESH_MS = 5_000;

export interface InstanceFault extends JobFault {
  readonly instance: string;
  /** The age of the answer that listed the fault, or null if that answer is recent. */
  readonly ageMs: number | null;
}

export interface InstanceJob extends JobStatus {
  readonly instance: string;
}

/** What the page shows. */
export interface View {
  /** The answer of the instance that the page describes. */
  readonly report: Report;
  readonly nowMs: number;
  /** Whether the instance has stopped or no longer answers, so that the view describes only the past. */
  readonly isOutdated: boolean;
  readonly schedules: readonly ScheduleReport[];
  readonly faults: readonly InstanceFault[];
  /** The `whileLeader` jobs of the instances that answered recently, starting with those of `report`. */
  readonly jobs: readonly InstanceJob[];
  /** Says which of those instances cannot read the state of their schedules. */
  readonly unreadable: readonly string[];
  /** How many instances have answered in the last minute. */
  readonly instances: number;
}

/**
 * Combines the answers of the instances behind a load balancer. Followers lag, so showing each answer in turn
 * would flip between old and new state. The view therefore stays with one instance, preferably the leader.
 */
export class Answers {
  readonly #latest = new Map<string, { readonly report: Report; readonly atMs: number }>();
  #shown: string | null = null;

  /** @param atMs a reading of a monotonic clock */
  add(newest: Report, atMs: number): View {
    this.#latest.set(newest.instance, { report: newest, atMs });
    for (const [instance, answer] of this.#latest)
      if (atMs - answer.atMs > KEEP_MS) this.#latest.delete(instance);
    const all = [...this.#latest.values()].map((answer) => ({ ...answer, ageMs: atMs - answer.atMs }));
    const fresh = all
      .filter(({ ageMs, report }) => ageMs <= FRESH_MS && report.isRunning)
      .map(({ report }) => report);
    const agreeing = fresh.filter(({ leader }) => leader === newest.leader || !newest.isRunning);
    const report =
      agreeing.find(({ instance, leader }) => instance === leader) ??
      agreeing.find(({ instance }) => instance === this.#shown) ??
      newest;
    this.#shown = report.instance;
    const faults = all.flatMap(({ report: { instance, jobFaults }, ageMs }) =>
      jobFaults.map((fault) => ({ ...fault, instance, ageMs: ageMs > FRESH_MS ? ageMs : null })),
    );
    const current = [...new Set([report, ...fresh])];
    return {
      report,
      nowMs: newest.nowMs,
      isOutdated: !report.isRunning,
      schedules: mergeSchedules(report, fresh),
      faults,
      jobs: current.flatMap(({ instance, jobs = [] }) => jobs.map((job) => ({ ...job, instance }))),
      unreadable: current.flatMap(describeUnreadable),
      instances: all.length,
    };
  }
}

/** Adds what only other instances know: a schedule that this one lacks or cannot read, or a fault such as a hung job. */
function mergeSchedules(shown: Report, others: readonly Report[]): readonly ScheduleReport[] {
  const merged = new Map(shown.schedules.map((schedule) => [schedule.name, schedule]));
  for (const other of others.flatMap(({ schedules }) => schedules)) {
    const known = merged.get(other.name);
    // If the last runs differ, the other fault may only be lagging.
    const addsFault =
      known?.fault === null &&
      other.fault !== null &&
      JSON.stringify(known.lastRun) === JSON.stringify(other.lastRun);
    if (known === undefined) merged.set(other.name, other);
    else if (known.unreadable && !other.unreadable) {
      // The faults of a leader that cannot read the state are current, but a follower's may be outdated.
      const isCurrent = shown.instance === shown.leader || known.fault?.state === 'hung';
      if (!isCurrent) merged.set(other.name, other);
    } else if (addsFault) merged.set(other.name, { ...known, fault: other.fault });
  }
  return [...merged.values()];
}
