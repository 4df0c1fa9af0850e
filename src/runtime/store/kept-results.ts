// See "Kept results" in protocol.md.
import type { Clock } from '../clock.ts';
import type { RaftWarning } from '../health/warnings.ts';
import { detached } from '../process/async-context.ts';
import { reasonOf } from '../reason.ts';

/** The results of scheduled runs, by schedule name. Only the schedule knows what a result contains. */
export type Results = readonly (readonly [name: string, result: unknown])[];

/** What an open built-in store offers as `internalResults`. It is not part of the contract for custom stores. */
export interface StoredResults {
  load(): Promise<Results>;
  /** Replaces all results, as durably as the store allows. Calls never overlap. */
  replace(results: Results): Promise<void>;
}

interface Store {
  readonly durable: boolean;
  readonly internalResults?: StoredResults | undefined;
}

/** How long after a start a result waits for its schedule to be registered. */
export const UNCLAIMED_MS = 3_600_000;

/**
 * Keeps the results that the registry may lack in the node's own store, so that they outlast a restart. It never
 * throws, because a run whose result is lost is merely retried.
 */
export class KeptResults {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #warn: (warning: RaftWarning) => void;
  /** Undefined while the store is closed, and for a custom store. */
  #stored: StoredResults | undefined;
  #results = new Map<string, unknown>();
  /** What the store is known to hold. */
  #written: ReadonlyMap<string, unknown> = new Map();
  /** The names of the loaded results that no schedule has asked for. */
  #unclaimed = new Set<string>();
  #isDirty = false;
  #writing: Promise<void> | null = null;
  #cancelTimer: () => void = () => {};

  constructor(
    { store, clock }: { readonly store: Store; readonly clock: Clock },
    warn: (warning: RaftWarning) => void,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#warn = warn;
  }

  /** Call this when the store has been opened. */
  async open(): Promise<void> {
    const stored = this.#store.internalResults;
    if (stored === undefined) return;
    const loaded = await stored.load().catch((cause: unknown) => this.#report('load', cause));
    this.#stored = stored;
    this.#results = new Map(loaded ?? []);
    this.#written = new Map(this.#results);
    this.#unclaimed = new Set(this.#results.keys());
    // This also removes an unreadable file, which would otherwise be reported at every start.
    if (loaded?.length !== 0)
      this.#cancelTimer = this.#clock.setTimer(() => this.#dropUnclaimed(), UNCLAIMED_MS);
  }

  /** Returns the result of the schedule `name`, if there is one. The caller must `forget` it in the end. */
  get(name: string): unknown {
    this.#unclaimed.delete(name);
    return this.#results.get(name);
  }

  /** Whether the result of the schedule `name` would outlast this process. */
  isDurable(name: string): boolean {
    return (
      this.#store.durable && this.#results.has(name) && this.#written.get(name) === this.#results.get(name)
    );
  }

  /** Replaces any earlier result of the schedule `name`. */
  keep(name: string, result: object): void {
    if (this.#stored === undefined) return;
    this.#results.set(name, result);
    this.#write(this.#stored);
  }

  forget(name: string): void {
    if (this.#results.delete(name) && this.#stored !== undefined) this.#write(this.#stored);
  }

  /** Calls `closeStore` once the last change has been written. */
  close(closeStore: () => Promise<void>): Promise<void> {
    this.#stored = undefined;
    this.#cancelTimer();
    return this.#writing?.then(closeStore) ?? closeStore();
  }

  #dropUnclaimed(): void {
    for (const name of this.#unclaimed) this.#results.delete(name);
    this.#write(this.#stored as StoredResults);
  }

  /** Hundreds of runs can end at once, so each write covers all the changes before it. */
  #write(stored: StoredResults): void {
    this.#isDirty = true;
    this.#writing ??= detached(() => Promise.resolve().then(() => this.#writeWhileDirty(stored)));
  }

  async #writeWhileDirty(stored: StoredResults): Promise<void> {
    while (this.#isDirty) {
      this.#isDirty = false;
      const results = [...this.#results];
      try {
        await stored.replace(results);
        this.#written = new Map(results);
      } catch (cause) {
        // A result that stays behind does no harm, because it can only end its own attempt.
        if (results.length > 0) this.#report('keep', cause);
      }
    }
    this.#writing = null;
  }

  #report(action: 'load' | 'keep', cause: unknown): undefined {
    const message = `this node cannot ${action} the results of scheduled runs that the registry may lack, so those runs may be repeated: ${reasonOf(cause)}`;
    this.#warn({ code: 'RECORD_UNAVAILABLE', message });
  }
}
