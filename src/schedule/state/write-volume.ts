import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { Run, State } from './state.ts';

const MAX_BYTES_PER_DAY = 500e6;
const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
/** Holds two runs of a schedule that is due every minute, and never three. */
const WINDOW_MS = 115_000;

interface Update {
  readonly name: string;
  readonly state: State | undefined;
}

interface Write {
  readonly at: number;
  readonly bytes: number;
  /** When the regular run was due, for each schedule that took part in the write. */
  readonly dueMs: ReadonlyMap<string, number>;
}

/**
 * Warns once if schedules keep rewriting each other in a shared record. A frequent schedule is named within minutes.
 * Any other pattern may be a burst, so it is reported only when it has used up a whole day's allowance.
 */
export class WriteVolume {
  readonly #warn: (warning: RaftWarning) => void;
  #writes: Write[] = [];
  #day = { since: -Infinity, bytes: 0 };
  #hasWarned = false;

  constructor(warn: (warning: RaftWarning) => void) {
    this.#warn = warn;
  }

  /** Counts one write of a record that has several schedules. `at` is on the monotonic clock. */
  add(at: number, bytes: number, updates: readonly Update[]): void {
    if (this.#hasWarned) return;
    const message = this.#checkFrequent(at, bytes, updates) ?? this.#checkTotal(at, bytes);
    if (message === null) return;
    this.#hasWarned = true;
    this.#writes = [];
    this.#warn({ code: 'LARGE_RECORD', message });
  }

  #checkTotal(at: number, bytes: number): string | null {
    if (at - this.#day.since >= DAY_MS) this.#day = { since: at, bytes: 0 };
    this.#day.bytes += bytes;
    if (this.#day.bytes <= MAX_BYTES_PER_DAY) return null;
    const minutes = Math.ceil((at - this.#day.since) / MINUTE_MS);
    return `schedules that share a record have written more than ${MAX_BYTES_PER_DAY / 1e6} MB to it in ${minutes} min. ${costOf(bytes)}. Spread the schedules over several records; see "Many schedules" in operating-schedules.md`;
  }

  #checkFrequent(at: number, bytes: number, updates: readonly Update[]): string | null {
    const dueMs = new Map<string, number>();
    for (const { name, state } of updates)
      if (state?.run && isRegular(state.run)) dueMs.set(name, state.run.scheduledAtMs);
    this.#writes = [...this.#writes.filter((write) => write.at > at - WINDOW_MS), { at, bytes, dueMs }];
    if (perDay(this.#writes) <= MAX_BYTES_PER_DAY) return null;
    const frequent = this.#frequentSchedules();
    if (
      perDay(this.#writes.filter((write) => frequent.some((name) => write.dueMs.has(name)))) <=
      MAX_BYTES_PER_DAY
    )
      return null;
    const remedy =
      frequent.length === 1
        ? 'Give this schedule a record of its own'
        : 'Other schedules are frequent too. Give this one a record of its own, or split them over several records';
    return `schedule ${JSON.stringify(frequent[0])} runs so often that its record is written at more than ${MAX_BYTES_PER_DAY / 1e6} MB a day. ${costOf(bytes)}. ${remedy}; see "Frequent schedules" in operating-schedules.md`;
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

function costOf(bytes: number): string {
  return `Each run rewrites the other schedules in the record twice (${Math.ceil(bytes / 1_000)} kB each time), which fills the database's WAL or binary log`;
}
