import type { RaftWarning } from '../../runtime/health/warnings.js';
import type { Run, State } from './state.js';

const MAX_BYTES_PER_DAY = 500e6;
const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
/** Holds two runs of a schedule that is due every minute, and never three. */
const WINDOW_MS = 115_000;

interface Write {
  readonly at: number;
  readonly bytes: number;
  /** When the regular run was due, for each schedule that took part in the write. */
  readonly dueMs: ReadonlyMap<string, number>;
}

/** Warns once if a frequent schedule keeps rewriting the other schedules in its record. */
export class WriteVolume {
  readonly #warn: (warning: RaftWarning) => void;
  #writes: Write[] = [];
  #hasWarned = false;

  constructor(warn: (warning: RaftWarning) => void) {
    this.#warn = warn;
  }

  /** Counts one write of a record that has several schedules. `at` is on the monotonic clock. */
  add(at: number, bytes: number, updates: readonly { name: string; state: State | undefined }[]): void {
    if (this.#hasWarned) return;
    const dueMs = new Map<string, number>();
    for (const { name, state } of updates)
      if (state?.run && isRegular(state.run)) dueMs.set(name, state.run.scheduledAtMs);
    this.#writes = [...this.#writes.filter((write) => write.at > at - WINDOW_MS), { at, bytes, dueMs }];
    if (perDay(this.#writes) <= MAX_BYTES_PER_DAY) return;
    const frequent = this.#frequentSchedules();
    if (
      perDay(this.#writes.filter((write) => frequent.some((name) => write.dueMs.has(name)))) <=
      MAX_BYTES_PER_DAY
    )
      return;
    this.#hasWarned = true;
    this.#writes = [];
    const remedy =
      frequent.length === 1
        ? 'Give this schedule a record of its own'
        : 'Other schedules are frequent too. Give this one a record of its own, or split them over several records';
    this.#warn({
      code: 'LARGE_RECORD',
      message: `schedule ${JSON.stringify(frequent[0])} runs so often that its record is written at more than ${MAX_BYTES_PER_DAY / 1e6} MB a day. Each run rewrites the other schedules in the record twice (${Math.ceil(bytes / 1_000)} kB each time), which fills the database's WAL or binary log. ${remedy}; see "Frequent schedules" in operating-schedules.md`,
    });
  }

  /**
   * Returns the schedules whose runs in the window span at least a minute, the most frequent first. A burst does
   * not qualify, because it has one run of each schedule.
   */
  #frequentSchedules(): readonly string[] {
    const times = new Map<string, Set<number>>();
    for (const write of this.#writes)
      for (const [name, ms] of write.dueMs) times.set(name, (times.get(name) ?? new Set<number>()).add(ms));
    const isFrequent = (all: readonly number[]): boolean => {
      const spanMs = Math.max(...all) - Math.min(...all);
      return spanMs >= MINUTE_MS && spanMs / (all.length - 1) <= WINDOW_MS;
    };
    return [...times]
      .filter(([, all]) => isFrequent([...all]))
      .sort(([, a], [, b]) => b.size - a.size)
      .map(([name]) => name);
  }
}

/** Whether a run shows how often its schedule is due. A manual run does not, nor does a missed one. */
function isRegular(run: Run): boolean {
  return run.isManual !== true && run.startedAtMs - run.scheduledAtMs < MINUTE_MS;
}

function perDay(writes: readonly Write[]): number {
  return (writes.reduce((sum, { bytes }) => sum + bytes, 0) * DAY_MS) / WINDOW_MS;
}
