import type { JobFunction } from './types.js';

const MAX_LENGTH = 256;
const UNNAMED = 'unnamed';

/**
 * The name of a `whileLeader` job. Jobs that share a name are numbered in the order of their registration, so
 * instances that run the same code agree on the names.
 */
export class JobName {
  /** The name in metrics and on the dashboard. */
  readonly text: string;
  /** The `name` option, if it was set. */
  readonly given: string | undefined;
  readonly #base: string;
  readonly #number: number;

  /** @param taken the names of the owner's other jobs */
  constructor(work: JobFunction, given: string | undefined, taken: readonly JobName[]) {
    this.given = given;
    const base = given ?? nameOf(work?.name)?.replace(/^(bound )+/, '');
    this.#base = base || UNNAMED;
    const isTaken: boolean[] = [];
    for (const other of taken) if (other.#base === this.#base) isTaken[other.#number] = true;
    this.#number = 1;
    while (isTaken[this.#number]) this.#number++;
    this.text = this.#number === 1 ? this.#base : `${this.#base} #${this.#number}`;
  }

  /** How a message refers to the job. */
  get subject(): string {
    return this.text === UNNAMED ? 'the whileLeader job' : `the whileLeader job ${JSON.stringify(this.text)}`;
  }
}

/** Returns undefined if `value` is empty, or is neither a string nor a number. */
export function nameOf(value: unknown): string | undefined {
  if (typeof value !== 'string' && typeof value !== 'number') return undefined;
  return String(value).slice(0, MAX_LENGTH) || undefined;
}
