/** Returns the machine-wide monotonic time, which is comparable across processes. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** An interval in which every poll found this process claiming leadership. */
export interface Belief {
  readonly from: number;
  readonly to: number;
}

/** Lets callers wait for something that happens after a given moment. */
export class Later<T extends { readonly at: number }> {
  #newest: T | null = null;
  #waiting: { readonly after: number; readonly resolve: (what: T) => void }[] = [];

  happened(what: T): void {
    this.#newest = what;
    const over = this.#waiting.filter(({ after }) => after < what.at);
    this.#waiting = this.#waiting.filter(({ after }) => after >= what.at);
    for (const { resolve } of over) resolve(what);
  }

  /** Returns the newest event if it happened after the given time. Otherwise, waits for the next event. */
  async after(after: number): Promise<T> {
    if (this.#newest !== null && this.#newest.at > after) return this.#newest;
    return new Promise((resolve) => this.#waiting.push({ after, resolve }));
  }
}

/** A notification of a new leader. */
export interface Heard {
  readonly at: number;
  /** The difference between this leader's term and the previous leader's. */
  readonly terms: number;
}

/** Records when a process learns of each new leader. */
export class Leaders {
  readonly #heard = new Later<Heard>();
  #term = 0;

  heard(term: number): void {
    this.#heard.happened({ at: nowMs(), terms: term - this.#term });
    this.#term = term;
  }

  after(at: number): Promise<Heard> {
    return this.#heard.after(at);
  }
}

const LOOK_EVERY_MS = 1;
const KEPT = 1_000;

/**
 * Polls every millisecond whether this process claims leadership. Polling is CPU-intensive, so it starts only
 * when `watch` is called.
 */
export class Beliefs {
  readonly #leads: () => boolean;
  readonly #began = new Later<{ readonly at: number }>();
  #all: Belief[] = [];
  #isOpen = false;
  #looks: NodeJS.Timeout | null = null;

  constructor(leads: () => boolean) {
    this.#leads = leads;
  }

  /** Starts polling. Idempotent. */
  watch(): void {
    this.#looks ??= setInterval(() => this.#look(), LOOK_EVERY_MS);
  }

  /** Resolves with the start time of a leadership interval that begins after the given time. */
  async beginsAfter(at: number): Promise<number> {
    return (await this.#began.after(at)).at;
  }

  /** Returns the leadership intervals since the given time. */
  since(at: number): readonly Belief[] {
    return this.#all.flatMap(({ from, to }) => (to < at ? [] : [{ from: Math.max(from, at), to }]));
  }

  #look(): void {
    const at = nowMs();
    const believes = this.#leads();
    const last = this.#isOpen ? this.#all.pop() : undefined;
    if (believes) this.#all.push({ from: last?.from ?? at, to: at });
    else if (last !== undefined) this.#all.push(last);
    if (believes && !this.#isOpen) this.#began.happened({ at });
    this.#isOpen = believes;
    this.#all = this.#all.slice(-KEPT);
  }
}
