import { Cron } from 'croner';
import { checkOption, RaftError, shortText } from '../../core/errors.ts';
import { checkPeerVersion } from '../../runtime/peer-version.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { formatInterval, isInterval, multiplesBackwards, nextMultiple, parseInterval } from './interval.ts';
import { hasFixedLateTime, midnightGapTick } from './midnight-gap.ts';
import { findOtherDialect, findYearField } from './misreads.ts';
import { plainSpelling } from './spellings.ts';
import { wrappingRangeAdvice } from './wrapping-range.ts';
import { steadyOffsetMs } from './zone-offset.ts';

/**
 * Caches recently computed scheduled times for all calendars. Each computation parses the expression, and
 * thousands of schedules can share one expression.
 */
const knownTicks = new Map<string, number>();
const MAX_KNOWN_TICKS = 10_000;

/** Matches a step, `every 5m` or `5m`. If such an expression is invalid, its author may want an interval. */
const INTERVAL_ATTEMPT = /\/\d|^every|^\d+ ?[a-z]/i;

/** Matches a last word that could name a time zone. An offset such as `+12` is more likely a mistyped weekday. */
const TRAILING_NAME = / ([a-z]\S*)$/i;

const validZones = new Set<unknown>();

/**
 * The most recently parsed expression, because a schedule that catches up searches several times in a row.
 * Keeping one for each calendar would waste memory: every `Cron` object holds a table of 10,000 years.
 */
let lastParsed: { readonly cron: string; readonly timeZone: string; readonly parsed: Cron } | undefined;

/** Finds the nearest match in one direction from the time `from`. The result is infinite if there is none. */
type Search = (cron: Cron, from: number) => number;

const nextMatch: Search = (cron, from) => cron.nextRun(new Date(from))?.getTime() ?? Infinity;
const previousMatch: Search = (cron, from) => cron.previousRuns(1, new Date(from))[0]?.getTime() ?? -Infinity;

/**
 * Computes the times that match a cron expression in a time zone, or the multiples of an interval, in ms since
 * the epoch. The code calls such a scheduled time a tick.
 */
export class Calendar {
  /** The expression as the application wrote it, apart from whitespace. */
  readonly cron: string;
  readonly timeZone: string;
  /**
   * The cron expression and time zone as one string, which identifies this calendar in the stored state. An
   * interval has the same id in every spelling and time zone, because it has the same times.
   */
  readonly id: string;
  /** The expression that is parsed and stored. */
  readonly #plain: string;
  /** Null for a cron expression. */
  readonly #intervalMs: number | null;
  readonly #mayHitMidnightGap: boolean;
  #cached = { after: 0, next: 0 };

  /**
   * Validates the expression and the time zone.
   * @throws RaftError `BAD_OPTION` if either is invalid, or `UNSUPPORTED` if croner is too old
   */
  constructor(cron: string, timeZone: string) {
    if (validZones.size === 0) checkCronerVersion();
    this.#intervalMs = isInterval(cron) ? parseInterval(cron) : null;
    // croner reads any string with a colon as a single date.
    const isExpression = typeof cron === 'string' && !cron.includes(':');
    checkOption(
      'cron',
      isExpression,
      "a cron expression with five or six fields, or an interval such as '@every 90m'",
      cron,
    );
    checkOption(
      'timeZone',
      validZones.has(timeZone) || isTimeZone(timeZone),
      "an IANA time zone such as 'Europe/Berlin'",
      timeZone,
    );
    validZones.add(timeZone);
    this.cron = cron.trim().replaceAll(/\s+/g, ' ');
    this.#plain = plainSpelling(this.cron);
    this.timeZone = timeZone;
    this.id =
      this.#intervalMs === null ? `${this.#plain} ${timeZone}` : `${formatInterval(this.#intervalMs)} UTC`;
    this.#mayHitMidnightGap = timeZone !== 'UTC' && hasFixedLateTime(this.#plain);
    if (this.#intervalMs !== null) return;
    checkOption('cron', this.#cronerTick(0) < Infinity, 'an expression that matches an existing date', cron);
  }

  /**
   * Returns the calendar for the cron expression and time zone in a stored `id`, or null if `id` is missing
   * or this version cannot parse it.
   */
  static fromId(id: string | undefined): Calendar | null {
    const [, cron = '', timeZone = ''] = /^(.+) (\S+)$/.exec(id ?? '') ?? [];
    try {
      return id === undefined ? null : new Calendar(cron, timeZone);
    } catch {
      return null;
    }
  }

  /** Returns the first scheduled time that is later than `after`, or Infinity if there is none. */
  next(after: number): number {
    if (this.#intervalMs !== null) return nextMultiple(this.#intervalMs, after);
    if (after < this.#cached.after || after >= this.#cached.next)
      this.#cached = { after, next: Math.min(this.#cronerTick(after), this.#gapTick(after)) };
    return this.#cached.next;
  }

  /** Returns up to `count` scheduled times later than `after`. */
  upcoming(after: number, count: number): readonly number[] {
    const tick = count === 0 ? Infinity : this.next(after);
    return tick === Infinity ? [] : [tick, ...this.upcoming(tick, count - 1)];
  }

  /** Yields the scheduled times later than `after`, up to and including `until`, newest first. */
  *backwards(after: number, until: number): Generator<number> {
    if (this.#intervalMs !== null) return yield* multiplesBackwards(this.#intervalMs, after, until);
    for (let before = until + 1; before > after;) {
      const key = `${this.id} before ${Math.ceil(before / 1_000)}`;
      const tick = Math.max(
        after,
        remembered(key, () => this.#search(previousMatch, before, this.timeZone)),
      );
      const gapTick = this.#gapTick(tick);
      if (gapTick < before) yield gapTick;
      if (tick > after) yield tick;
      before = tick;
    }
  }

  /** Whether a regular run is due at exactly `ms`. */
  isDue(ms: number): boolean {
    return this.next(ms - 1) === ms;
  }

  #cronerTick(after: number, timeZone: string = this.timeZone): number {
    const key = `${this.cron} ${timeZone} after ${Math.floor(after / 1_000)}`;
    return remembered(key, () => this.#search(nextMatch, after, timeZone));
  }

  #gapTick(after: number): number {
    if (!this.#mayHitMidnightGap) return Infinity;
    return midnightGapTick(this.timeZone, after, (localMs) => this.#cronerTick(localMs, 'UTC'));
  }

  /**
   * Searches in local time as if it were UTC, which avoids croner's many calls to `Intl`. Near a clock change,
   * a local time can be skipped or repeated, so croner gets the real time zone if the search starts or ends there.
   */
  #search(find: Search, from: number, timeZone: string): number {
    const startOffset = steadyOffsetMs(timeZone, from);
    if (startOffset !== null) {
      const local = find(this.#parsed('UTC'), from + startOffset);
      const endOffset = Number.isFinite(local) ? steadyOffsetMs(timeZone, local) : 0;
      if (endOffset !== null) return local - endOffset;
    }
    return find(this.#parsed(timeZone), from);
  }

  #parsed(timeZone: string): Cron {
    if (lastParsed?.cron !== this.cron || lastParsed.timeZone !== timeZone)
      lastParsed = { cron: this.cron, timeZone, parsed: this.#parse(timeZone) };
    return lastParsed.parsed;
  }

  #parse(timeZone: string): Cron {
    try {
      return new Cron(this.#plain, {
        ...zoneOption(timeZone),
        mode: '5-or-6-parts',
        // Accepts steps such as 0/5.
        sloppyRanges: true,
        // Without this option, '30 2,14 * * *' would run twice at 2:30 when daylight saving time ends.
        fixedTimeRule: 'no-wildcard',
      });
    } catch (cause) {
      const problem = `cron: cannot parse ${shortText(this.cron)}: ${reasonOf(cause)}`;
      const advice = timeZoneAdvice(this.cron) ?? adviceFor(this.#plain);
      throw new RaftError(
        'BAD_OPTION',
        advice === null ? problem : `${problem.replace(/\.$/, '')}. ${advice}`,
        { cause },
      );
    }
  }
}

/** Returns advice if an invalid expression ends in the name of a time zone, or else null. */
function timeZoneAdvice(cron: string): string | null {
  const lastWord = TRAILING_NAME.exec(cron)?.[1];
  return isTimeZone(lastWord) ? `Move the time zone "${lastWord}" to the timeZone option` : null;
}

/** Returns what to write instead of an invalid expression, or null if that is unknown. */
function adviceFor(cron: string): string | null {
  if (cron === '@reboot') return "To run a schedule at startup too, set firstRun: 'at-startup'";
  const interval = INTERVAL_ATTEMPT.test(cron) ? "For a fixed interval, use the form '@every 90m'" : null;
  // The dialect comes first, because a range is split where the week begins.
  return findOtherDialect(cron) ?? findYearField(cron) ?? wrappingRangeAdvice(cron) ?? interval;
}

/**
 * Returns the cached scheduled time for `key`, or computes and caches it. Times in keys are rounded to
 * seconds, because scheduled times fall on whole seconds.
 */
function remembered(key: string, compute: () => number): number {
  const tick = knownTicks.get(key) ?? compute();
  if (knownTicks.size >= MAX_KNOWN_TICKS) knownTicks.clear();
  knownTicks.set(key, tick);
  return tick;
}

function checkCronerVersion(): void {
  checkPeerVersion(new Cron('* * * * *').options.fixedTimeRule !== undefined, 'schedule', 'croner', '11.0.1');
}

function isTimeZone(zone: unknown): boolean {
  // croner would treat an empty string as the host's time zone.
  if (typeof zone !== 'string' || zone === '') return false;
  try {
    return new Cron('* * * * *', zoneOption(zone)).nextRun(new Date(0)) !== null;
  } catch {
    return false;
  }
}

/**
 * Passes UTC to croner as a fixed offset. That avoids `Intl`, which accounts for most of the cost of
 * computing a scheduled time.
 */
function zoneOption(timezone: string): { utcOffset: number } | { timezone: string } {
  return timezone === 'UTC' ? { utcOffset: 0 } : { timezone };
}
