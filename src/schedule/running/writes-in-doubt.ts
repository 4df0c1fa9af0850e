import type { State } from '../state/state.ts';
import type { Transition } from '../state/transition.ts';

/** Limits the memory that is used while a record stays read-only. */
const MAX_WRITES = 100;

/**
 * This instance's failed writes to one schedule. Each can still take effect until a later one does. Only this
 * instance knows that it never called the job of such a claim, and that it never emitted the write's reports.
 */
export class WritesInDoubt {
  /** Whether the runner still has to read the outcome. Nothing waits for a write that arrives after that. */
  needsRead = false;
  /** The write that has been seen in the state. The runner treats it as stored, and then calls `clear`. */
  stored: Transition | null = null;
  #writes: Transition[] = [];

  add(write: Transition): void {
    this.needsRead = true;
    // Keep both ends: a queue delivers the oldest writes first, and a server's timeout leaves only the newest.
    if (this.#writes.push(write) > MAX_WRITES) this.#writes.splice(MAX_WRITES / 2, 1);
  }

  /** A claim is also recognized by its attempt, because a former leader's late result changes the `writeId`. */
  observe({ writeId, run }: State): void {
    const isStored = ({ state, claim }: Transition): boolean =>
      state.writeId === writeId || (run?.result === 'running' && run.attemptId === claim?.attemptId);
    this.stored ??= this.#writes.find(isStored) ?? null;
  }

  /** Call this method when a write has taken effect. The compare-and-swap of all the others must then fail. */
  clear(): void {
    this.needsRead = false;
    this.stored = null;
    this.#writes = [];
  }
}
