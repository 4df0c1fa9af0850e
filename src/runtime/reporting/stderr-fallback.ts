import type { RaftError, RaftErrorCode } from '../../core/errors.js';
import { jobSubjectIn } from '../../wire/phrases.js';
import type { RaftWarning } from '../health/warnings.js';
import { printable } from './printable.js';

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

// Each code has its own limits, and so has each job. With one overall limit, a job whose errors contain ids
// could suppress the message about another job, or about a failed store.
const MAX_JOBS_PER_CODE = 100;
const MAX_CAUSES_PER_JOB = 100;

/** The codes whose cause is in one group's own code. Other problems usually affect all groups alike. */
const JOB_CODES: ReadonlySet<string> = new Set<RaftErrorCode>(['JOB_FAILED', 'LISTENER_FAILED']);

const ISO_TIME = /\d{4}-\d\d-\d\dT[\d:.]+/g;

/** Captures a quoted name or a word such as `tenant-1`, or else matches a number. */
const NAME_OR_NUMBER = /("[^"]*"|\p{L}[\p{L}\d_-]*)|\d+/gu;

/** Removes the terms, times and counts that differ between messages with the same cause. Names stay whole. */
function causeOf(message: string): string {
  return message.replace(ISO_TIME, '').replace(NAME_OR_NUMBER, '$1');
}

/** Prints errors and warnings that have no listener. Each cause is printed only one time. */
export class StderrFallback {
  readonly #ip: string;
  /** The printed causes, by code and then by job. */
  readonly #printed = new Map<string, Map<string, Set<string>>>();

  constructor(ip: string) {
    this.#ip = ip;
  }

  /**
   * @param event the event that has no listener
   * @param group the name of the group that emitted the event, on a host
   */
  print(event: 'error' | 'warning', { code, message }: RaftError | RaftWarning, group?: string): void {
    if (event === 'warning' && NOT_PRINTED.has(code)) return;
    const where = group === undefined ? '' : `in group ${JSON.stringify(group)}, `;
    const job = (JOB_CODES.has(code) ? where : '') + (jobSubjectIn(message) ?? '');
    if (!this.#admit(code, job, causeOf(message))) return;
    const advice = ADVICE[code];
    const text = advice === undefined ? message : `${message}. What to do: ${advice}`;
    const entry = `raftbeat ${this.#ip}: ${code}: ${where}${text} (listen for '${event}' to handle it)`;
    // biome-ignore lint/suspicious/noConsole: there is no logger or listener to report to
    console.error(printable(entry));
  }

  /** Records a cause, unless it is known or a limit has been reached. `job` is empty if it concerns no job. */
  #admit(code: string, job: string, cause: string): boolean {
    const jobs = this.#printed.get(code) ?? new Map<string, Set<string>>();
    const causes = jobs.get(job) ?? new Set();
    if (causes.has(cause) || causes.size >= MAX_CAUSES_PER_JOB) return false;
    if (causes.size === 0 && jobs.size >= MAX_JOBS_PER_CODE) return false;
    this.#printed.set(code, jobs.set(job, causes.add(cause)));
    return true;
  }
}
