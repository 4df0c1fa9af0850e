import type { RaftError, RaftErrorCode } from '../../core/errors.js';
import type { RaftWarning } from '../health/warnings.js';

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

/**
 * The maximum number of messages printed for each code. With one overall limit, many job failures could
 * suppress the message about a failed store.
 */
const MAX_PRINTED_PER_CODE = 100;

/** Prints errors and warnings that have no listener. Each cause is printed only one time. */
export class StderrFallback {
  readonly #ip: string;
  readonly #printed = new Map<string, Set<string>>();

  constructor(ip: string) {
    this.#ip = ip;
  }

  /** @param event the event that has no listener */
  print(event: 'error' | 'warning', { code, message }: RaftError | RaftWarning): void {
    if (event === 'warning' && NOT_PRINTED.has(code)) return;
    // Ignore numbers, because messages with the same cause can contain different Raft terms and times.
    const cause = message.replace(/\d+/g, '');
    const printed = this.#printed.get(code) ?? new Set();
    if (printed.has(cause) || printed.size >= MAX_PRINTED_PER_CODE) return;
    this.#printed.set(code, printed.add(cause));
    const advice = ADVICE[code];
    const text = advice === undefined ? message : `${message}. What to do: ${advice}`;
    // biome-ignore lint/suspicious/noConsole: there is no logger or listener to report to
    console.error(`raftbeat ${this.#ip}: ${code}: ${text} (listen for '${event}' to handle it)`);
  }
}
