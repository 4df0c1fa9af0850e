import { RaftError } from '../../core/errors.ts';
import { detached } from '../process/async-context.ts';

/**
 * An `AbortController` whose signal rechecks, on every read, whether it should be aborted. This is needed
 * because a paused process resumes in the middle of its job, before any timer could abort an ordinary signal.
 */
export class LeaseAbortController {
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();
  /**
   * This flag is set before the signal is aborted, because Deno's `abort()` reads `signal.aborted`. That read
   * must not trigger a second `abort()`.
   */
  #isAborted = false;

  /** @param refresh calls `abort` if the signal should be aborted by now */
  constructor(refresh: () => void) {
    this.signal = refreshOnRead(this.#controller.signal, () => {
      if (!this.#isAborted) refresh();
    });
  }

  abort(reason: unknown): void {
    this.#isAborted = true;
    detached(() => this.#controller.abort(reason));
  }
}

/** One uninterrupted period as the leader, within one term. */
export class Leadership {
  /** The term. */
  readonly fencingToken: number;
  /** Aborted with `NOT_LEADER` when this leadership ends. */
  readonly signal: AbortSignal;
  readonly #controller: LeaseAbortController;

  /** @param checkLease calls `end` if the lease has expired */
  constructor(fencingToken: number, checkLease: () => void = () => {}) {
    this.fencingToken = fencingToken;
    this.#controller = new LeaseAbortController(checkLease);
    this.signal = this.#controller.signal;
  }

  end(): void {
    this.#controller.abort(new RaftError('NOT_LEADER', 'leadership lost', { term: this.fencingToken }));
  }
}

function refreshOnRead(signal: AbortSignal, refresh: () => void): AbortSignal {
  const read = (name: 'aborted' | 'reason'): unknown => {
    refresh();
    return Reflect.get(AbortSignal.prototype, name, signal);
  };
  return Object.defineProperties(signal, {
    aborted: { get: () => read('aborted') },
    reason: { get: () => read('reason') },
    // Override `throwIfAborted` too, because Node's own implementation reads an internal field and would skip
    // the lease check.
    throwIfAborted: {
      value: () => {
        if (signal.aborted) throw signal.reason;
      },
    },
  });
}
