// The rate limit that a logger and stderr share. "Limits on reports" in protocol.md specifies it.
import type { Clock } from '../clock.ts';

const WINDOW_MS = 10_000;
/** The limit for one job in one group, or for the entries that concern no job. */
const ENTRIES_PER_SOURCE = 10;
/** The limit for the groups that run the same job. Thousands of them can fail together. */
const ENTRIES_PER_JOB = 30;
/** After this many entries, only a job's first entry passes, so that failing jobs cannot hide another one. */
const ENTRIES_PER_KIND = 100;
const JOBS_PER_KIND = 100;
const MIN_WINDOWS = 1_000;

/** What an entry is about. */
export interface Source {
  /** Identifies a job or a schedule, without its group. */
  readonly job?: string | undefined;
  readonly group?: string | undefined;
}

export type Verdict =
  | { readonly isDropped: true; readonly leftMs: number }
  | {
      readonly isDropped: false;
      /** Text to append to the entry, which is empty unless the entry has reached a limit. */
      readonly notice: string;
      /** How many entries the previous window dropped, if this entry starts a new window. Otherwise 0. */
      readonly suppressed: number;
    };

/** The entries of one kind during `WINDOW_MS`. It remembers only the sources of the entries that passed. */
class Window {
  readonly endsAt: number;
  dropped = 0;
  #entries = 0;
  /** For each job, the group of every entry. */
  readonly #jobs = new Map<Source['job'], readonly Source['group'][]>();

  constructor(endsAt: number) {
    this.endsAt = endsAt;
  }

  hasRoomFor({ job, group }: Source): boolean {
    const groups = this.#jobs.get(job);
    if (groups === undefined) return this.#jobs.size < JOBS_PER_KIND;
    const own = groups.filter((other) => other === group);
    return (
      own.length < ENTRIES_PER_SOURCE && groups.length < ENTRIES_PER_JOB && this.#entries < ENTRIES_PER_KIND
    );
  }

  add({ job, group }: Source): void {
    this.#entries++;
    this.#jobs.set(job, [...(this.#jobs.get(job) ?? []), group]);
  }
}

/** Limits each kind of entry separately, so that a burst of one kind cannot suppress other kinds. */
export class RateLimiter {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #windows = new Map<string, Window>();
  #maxWindows = MIN_WINDOWS;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Counts an entry, and decides whether it may be written. */
  admit(kind: string, source: Source): Verdict {
    const now = this.#clock.now();
    let window = this.#windows.get(kind);
    let suppressed = 0;
    if (window === undefined || now >= window.endsAt) {
      suppressed = window?.dropped ?? 0;
      this.#forgetEnded(now);
      window = new Window(now + WINDOW_MS);
      this.#windows.set(kind, window);
    }
    const leftMs = window.endsAt - now;
    if (!window.hasRoomFor(source)) {
      window.dropped++;
      return { isDropped: true, leftMs };
    }
    window.add(source);
    const notice = ` (suppressing similar entries for ${Math.ceil(leftMs / 1_000)} s)`;
    return { isDropped: false, notice: window.hasRoomFor(source) ? '' : notice, suppressed };
  }

  /** Bounds the memory of an application that keeps creating schedules with new names. */
  #forgetEnded(now: number): void {
    if (this.#windows.size < this.#maxWindows) return;
    for (const [kind, { endsAt }] of this.#windows) if (now >= endsAt) this.#windows.delete(kind);
    this.#maxWindows = Math.max(MIN_WINDOWS, 2 * this.#windows.size);
  }
}
