import type { JobFunction } from './types.ts';

const MAX_LENGTH = 256;
const UNNAMED = 'unnamed';

/** The name of a `whileLeader` job. */
export class JobName {
  /** The name in metrics and on the dashboard. */
  readonly text: string;
  /** The `name` option, if it was set. */
  readonly given: string | undefined;
  readonly base: string;
  /** Distinguishes the jobs that have the same `base`. The first has the number 1. */
  readonly number: number;

  constructor(given: string | undefined, base: string, number: number) {
    this.given = given;
    this.base = base;
    this.number = number;
    this.text = number === 1 ? base : `${base} #${number}`;
  }

  /** How a message refers to the job. */
  get subject(): string {
    return this.text === UNNAMED ? 'the whileLeader job' : `the whileLeader job ${JSON.stringify(this.text)}`;
  }
}

interface Numbers {
  readonly taken: Set<number>;
  /** Every lower number is taken. Searching from 1 would make registering many jobs take quadratic time. */
  searchFrom: number;
}

/**
 * The names that the open and the failed jobs of one node or group have. Jobs that share a name are numbered in
 * the order of their registration, so instances that run the same code agree on the names.
 */
export class JobNames {
  readonly #numbers = new Map<string, Numbers>();

  /** Reserves the name with the lowest free number. */
  take(work: JobFunction, given: string | undefined): JobName {
    const base = (given ?? nameOf(work?.name)?.replace(/^(bound )+/, '')) || UNNAMED;
    const numbers = this.#numbersOf(base);
    while (numbers.taken.has(numbers.searchFrom)) numbers.searchFrom++;
    const name = new JobName(given, base, numbers.searchFrom);
    this.reserve(name);
    return name;
  }

  reserve({ base, number }: JobName): void {
    this.#numbersOf(base).taken.add(number);
  }

  release({ base, number }: JobName): void {
    const numbers = this.#numbersOf(base);
    numbers.taken.delete(number);
    numbers.searchFrom = Math.min(numbers.searchFrom, number);
    if (numbers.taken.size === 0) this.#numbers.delete(base);
  }

  #numbersOf(base: string): Numbers {
    const numbers = this.#numbers.get(base) ?? { taken: new Set(), searchFrom: 1 };
    this.#numbers.set(base, numbers);
    return numbers;
  }
}

/** Returns undefined if `value` is empty, or is neither a string nor a number. */
export function nameOf(value: unknown): string | undefined {
  if (typeof value !== 'string' && typeof value !== 'number') return undefined;
  return String(value).slice(0, MAX_LENGTH) || undefined;
}
