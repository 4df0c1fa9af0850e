import { Cron } from 'croner';
import { checkOption, RaftError, shortText } from '../core/errors.js';
import { reasonOf } from '../runtime/reason.js';

/** The ticks of a cron expression in a time zone, in ms since the epoch. */
export class Calendar {
  readonly cron: string;
  readonly timeZone: string;
  /** Identifies this definition in the stored state. */
  readonly id: string;
  #cached = { after: 0, next: 0 };

  /** @throws RaftError `BAD_OPTION`, or `UNSUPPORTED` if croner is too old */
  constructor(cron: string, timeZone: string) {
    checkCronerVersion();
    // croner reads any string with a colon as a single date.
    const isExpression = typeof cron === 'string' && !cron.includes(':');
    checkOption('cron', isExpression, 'a cron expression with five or six fields', cron);
    checkOption('timeZone', isTimeZone(timeZone), "an IANA time zone such as 'Europe/Berlin'", timeZone);
    this.cron = cron.trim().replaceAll(/\s+/g, ' ');
    this.timeZone = timeZone;
    this.id = `${this.cron} ${timeZone}`;
    checkOption('cron', this.next(0) < Infinity, 'an expression that matches an existing date', cron);
  }

  /** Returns the first tick later than `after`, or infinity if there is none. */
  next(after: number): number {
    if (after < this.#cached.after || after >= this.#cached.next)
      this.#cached = { after, next: this.#parse().nextRun(new Date(after))?.getTime() ?? Infinity };
    return this.#cached.next;
  }

  /** Yields the ticks later than `after`, up to and including `until`, newest first. */
  *backwards(after: number, until: number): Generator<number> {
    const cron = this.#parse();
    let [tick] = cron.previousRuns(1, new Date(until + 1));
    for (; tick !== undefined && tick.getTime() > after; [tick] = cron.previousRuns(1, tick))
      yield tick.getTime();
  }

  /** The result is not retained, because each one holds a table of 10,000 years. */
  #parse(): Cron {
    try {
      return new Cron(this.cron, {
        ...zoneOption(this.timeZone),
        mode: '5-or-6-parts',
        // Accepts steps such as 0/5.
        sloppyRanges: true,
        // By default, '30 2,14 * * *' would run twice at 2:30 when daylight saving time ends.
        fixedTimeRule: 'no-wildcard',
      });
    } catch (cause) {
      throw new RaftError('BAD_OPTION', `cron: cannot parse ${shortText(this.cron)}: ${reasonOf(cause)}`, {
        cause,
      });
    }
  }
}

/** The peer range accepts any version, or npm would refuse to install raftbeat in applications that use an older croner themselves. */
function checkCronerVersion(): void {
  if (new Cron('* * * * *').options.fixedTimeRule === undefined)
    throw new RaftError(
      'UNSUPPORTED',
      'raftbeat/schedule requires croner 11.0.1 or later; run `npm install croner@latest`',
    );
}

function isTimeZone(zone: unknown): boolean {
  // croner reads an empty zone as the host's.
  if (typeof zone !== 'string' || zone === '') return false;
  try {
    return new Cron('* * * * *', zoneOption(zone)).nextRun(new Date(0)) !== null;
  } catch {
    return false;
  }
}

/** A fixed offset avoids `Intl`, which dominates the cost of computing a tick. */
function zoneOption(timezone: string): { utcOffset: number } | { timezone: string } {
  return timezone === 'UTC' ? { utcOffset: 0 } : { timezone };
}
