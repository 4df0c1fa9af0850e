/** One event in a simulation's timeline. */
export interface TimelineEntry {
  /** Virtual time, in ms. */
  readonly at: number;
  /** The node id, or an empty string for a cluster-wide event. */
  readonly who: string;
  readonly what: string;
}

export class Timeline {
  readonly #now: () => number;
  readonly #limit: number;
  #entries: TimelineEntry[] = [];
  #hash = 0x811c9dc5;

  /** @param limit The number of recent entries to keep. */
  constructor(now: () => number, limit: number) {
    this.#now = now;
    this.#limit = limit;
  }

  add(who: string, what: string): void {
    this.#entries.push({ at: this.#now(), who, what });
    this.mix(what.length);
    for (let index = 0; index < what.length; index++) this.mix(what.charCodeAt(index));
    if (this.#entries.length > 2 * this.#limit) this.#entries = this.#entries.slice(-this.#limit);
  }

  /** Adds a value to the hash without logging an entry. */
  mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193);
    this.#hash ^= this.#hash >>> 15;
  }

  /** A fingerprint of all entries and mixed-in values, as eight hex digits. */
  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, '0');
  }

  get entries(): readonly TimelineEntry[] {
    return this.#entries.slice(-this.#limit);
  }
}

/** Formats a timeline with one line per entry: `   12.3456 s  b:1  crashes`. */
export function formatTimeline(entries: readonly TimelineEntry[]): string {
  const width = Math.max(0, ...entries.map(({ who }) => who.length));
  return entries
    .map(({ at, who, what }) => `${(at / 1_000).toFixed(4).padStart(11)} s  ${who.padEnd(width)}  ${what}`)
    .join('\n');
}
