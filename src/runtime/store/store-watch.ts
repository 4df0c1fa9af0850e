import type { Clock } from '../clock.ts';
import { SLOW_STORE_CAUSES } from '../health/warnings.ts';
import { WARN_AFTER_MS } from '../stop-transport.ts';

type Method = 'open' | 'save' | 'close';

interface Call {
  readonly method: Method;
  readonly since: number;
  cancelWarning?: () => void;
}

/** Tracks the pending calls to a store, so that health and a shutdown can name a store that hangs. */
export class StoreWatch {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #calls = new Set<Call>();
  /** Set during a shutdown, until it has been called. */
  #warn: ((message: string) => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the oldest call has been pending, in ms, or null if there is none. */
  get pendingMs(): number | null {
    const [oldest] = this.#calls;
    return oldest === undefined ? null : this.#clock.now() - oldest.since;
  }

  /** Records the start of a call. Call the returned function when the call has settled. */
  begin(method: Method): () => void {
    const call: Call = { method, since: this.#clock.now() };
    this.#calls.add(call);
    this.#warnLater(call);
    return () => this.#end(call);
  }

  async track<T>(method: Method, call: () => T): Promise<Awaited<T>> {
    const end = this.begin(method);
    try {
      return await call();
    } finally {
      end();
    }
  }

  /** Calls `warn` once if a call keeps the shutdown that begins now waiting. */
  onStopping(warn: (message: string) => void): void {
    this.#warn = warn;
    for (const call of this.#calls) this.#warnLater(call);
  }

  /** Forgets the calls that the closed store has left pending. */
  onClosed(): void {
    this.#warn = null;
    for (const call of this.#calls) this.#end(call);
  }

  #end(call: Call): void {
    call.cancelWarning?.();
    this.#calls.delete(call);
  }

  #warnLater(call: Call): void {
    if (this.#warn === null) return;
    call.cancelWarning ??= this.#clock.setTimer(() => {
      const warn = this.#warn;
      this.#warn = null;
      warn?.(
        `the store's ${call.method}() has not returned after ${WARN_AFTER_MS} ms, and the shutdown is waiting for it. Check ${SLOW_STORE_CAUSES}`,
      );
    }, WARN_AFTER_MS);
  }
}
