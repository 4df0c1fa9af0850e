import type { RaftError, RaftErrorCode } from '../../core/errors.js';
import type { RaftWarning } from './warnings.js';

/** Advice for errors that an operator has to do something about. */
const ADVICE: Readonly<Partial<Record<string, string>>> = {
  CONFLICTING_LEADER: 'a store of a voter was lost, copied or restored: compare the stores',
  DUPLICATE_PEER: 'give each process an ip of its own',
  INTERNAL: 'this peer has stopped; please report this bug, and start the process again',
  STORE_FAILED: 'this peer has stopped; see to its disk, and start the process again',
} satisfies Partial<Record<RaftErrorCode, string>>;

/** The most different messages that one node or host prints. */
const MAX_PRINTED = 100;

/** Prints errors and warnings if nobody listens for them, each cause once, so that no failure goes unnoticed. */
export class Unheard {
  readonly #ip: string;
  readonly #printed = new Set<string>();

  constructor(ip: string) {
    this.#ip = ip;
  }

  /** @param event the event that would have reported it */
  print(event: 'error' | 'warning', { code, message }: RaftError | RaftWarning): void {
    // Terms and times differ where the cause is the same.
    const cause = `${code} ${message.replace(/\d+/g, '')}`;
    if (this.#printed.has(cause) || this.#printed.size >= MAX_PRINTED) return;
    this.#printed.add(cause);
    const advice = ADVICE[code];
    const text = advice === undefined ? message : `${message}. What to do: ${advice}`;
    // biome-ignore lint/suspicious/noConsole: nobody else would report it
    console.error(`raftbeat ${this.#ip}: ${code}: ${text} (listen for '${event}' to handle it)`);
  }
}
