import type { RaftErrorCode } from '../../core/errors.ts';
import type { Clock } from '../clock.ts';
import type { RaftWarning } from '../health/warnings.ts';
import { print } from '../process/print.ts';
import { printable } from './printable.ts';
import { framesOf, identityOf, messageOf, type Problem, sourceOf } from './problem.ts';
import { RateLimiter } from './rate-limiter.ts';

/** Advice for errors that need an operator. */
const ADVICE: Readonly<Partial<Record<string, string>>> = {
  CONFLICTING_LEADER:
    "check whether a voter's store was lost, copied or restored. Stop both leaders, and empty that store before restarting them",
  DUPLICATE_PEER: 'give each process a unique node id (the ip option)',
  INTERNAL: 'report this bug and restart the process; the node has stopped',
  STORE_FAILED: 'check the disk and restart the process; the node has stopped',
} satisfies Partial<Record<RaftErrorCode, string>>;

/** The warnings that are never printed to stderr. They go only to listeners and the logger. */
const NOT_PRINTED: ReadonlySet<string> = new Set<RaftWarning['code']>([
  'EMPTY_STORE',
  'LARGE_REGISTRY',
  'LEARNING',
  'NACOS_LACKS',
  'NACOS_RULES',
]);

/** The codes that every retry, heartbeat or request emits again for as long as one condition lasts. */
const STANDING: ReadonlySet<string> = new Set<Problem['code']>([
  'AUTHORIZE_FAILED',
  'CONFLICTING_LEADER',
  'DUPLICATE_PEER',
  'SCHEDULE_STATE_FAILED',
]);

/** A standing condition is printed once in each period of this length. */
const STANDING_PERIOD_MS = 60_000;

/** Prints the errors and warnings that reach neither a logger nor a listener, under a logger's rate limit. */
export class StderrFallback {
  readonly #ip: string;
  readonly #clock: Pick<Clock, 'now' | 'setTimer'>;
  readonly #limiter: RateLimiter;
  /** By code, the dropped entries that have not been reported yet, and the timer that will report them. */
  readonly #dropped = new Map<string, { count: number; readonly cancelTimer: () => void }>();
  /** The standing conditions that were printed in this period. The rate limit bounds their number. */
  #standing = { endsAt: -Infinity, printed: new Set<string>() };

  constructor(ip: string, clock: Pick<Clock, 'now' | 'setTimer'>) {
    this.#ip = ip;
    this.#clock = clock;
    this.#limiter = new RateLimiter(clock);
  }

  /**
   * @param event the event that has no listener
   * @param group the name of the group that emitted the event, on a host
   */
  print(event: 'error' | 'warning', problem: Problem, group?: string): void {
    const { code } = problem;
    if (event === 'warning' && NOT_PRINTED.has(code)) return;
    const condition = STANDING.has(code) ? identityOf(problem, group) : null;
    if (condition !== null && this.#printedConditions().has(condition)) return;
    // Unlike a logger's, this limit also covers all schedules together, because nothing filters stderr.
    const verdict = this.#limiter.admit(`${event} ${code}`, sourceOf(problem, group));
    if (verdict.isDropped) {
      this.#countDropped(code, verdict.leftMs);
      return;
    }
    if (condition !== null) this.#printedConditions().add(condition);
    const where = group === undefined ? '' : `in group ${JSON.stringify(group)}, `;
    const advice = ADVICE[code] === undefined ? '' : `. What to do: ${ADVICE[code]}`;
    const text = `${where}${messageOf(problem)}${advice} (listen for '${event}' to handle it)${verdict.notice}`;
    this.#write(code, text, framesOf(problem));
  }

  /** Reports the dropped entries now. Call it at shutdown, so that no timer keeps the process alive. */
  flush(): void {
    for (const code of this.#dropped.keys()) this.#reportDropped(code);
  }

  #printedConditions(): Set<string> {
    const now = this.#clock.now();
    if (now >= this.#standing.endsAt)
      this.#standing = { endsAt: now + STANDING_PERIOD_MS, printed: new Set() };
    return this.#standing.printed;
  }

  /** The count cannot wait for the next entry, because groups that fail together may never fail again. */
  #countDropped(code: string, leftMs: number): void {
    const dropped = this.#dropped.get(code) ?? {
      count: 0,
      cancelTimer: this.#clock.setTimer(() => this.#reportDropped(code), leftMs),
    };
    dropped.count++;
    this.#dropped.set(code, dropped);
  }

  #reportDropped(code: string): void {
    const dropped = this.#dropped.get(code);
    if (dropped === undefined) return;
    this.#dropped.delete(code);
    dropped.cancelTimer();
    this.#write(code, `the rate limit dropped ${dropped.count} ${dropped.count === 1 ? 'entry' : 'entries'}`);
  }

  #write(code: string, text: string, frames: readonly string[] = []): void {
    // Shorten the two parts separately, so that a deep stack cannot displace the end of the message.
    const entry = printable(`raftbeat ${this.#ip}: ${code}: ${text}`) + printable(['', ...frames].join('\n'));
    print(entry);
  }
}
