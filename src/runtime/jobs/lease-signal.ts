import { RaftError } from '../../core/errors.js';

/** One period in which this peer leads, always in one term. */
export class Leadership {
  /** The term. Send it with each write, so that the receiver can refuse writes of an older leader. */
  readonly fencingToken: number;
  /** Aborted with `NOT_LEADER` when this leadership ends. `aborted` is computed from the lease each time that it is read. */
  readonly signal: AbortSignal;
  readonly #aborter = new AbortController();

  /** @param checkLease calls `end` if the lease is over */
  constructor(fencingToken: number, checkLease: () => void = () => {}) {
    this.fencingToken = fencingToken;
    this.signal = withFreshAnswers(this.#aborter.signal, () => {
      checkLease();
      return undefined;
    });
  }

  end(): void {
    this.#aborter.abort(
      new RaftError('NOT_LEADER', 'this peer leads no longer', { term: this.fencingToken }),
    );
  }
}

/** Returns a signal that is aborted as soon as one of `sources` is, even if it is read before any event was delivered. */
export function anySignal(...sources: readonly AbortSignal[]): AbortSignal {
  return withFreshAnswers(AbortSignal.any([...sources]), () => sources.find(({ aborted }) => aborted));
}

/**
 * Makes `signal` check the lease each time that it is read. A process that was paused goes on in the middle of its job, before any
 * timer could abort a signal. `throwIfAborted` is replaced too, because Node's own one reads an internal field.
 *
 * @param look aborts `signal` if its time is over, or returns another signal that is aborted already
 */
function withFreshAnswers(signal: AbortSignal, look: () => AbortSignal | undefined): AbortSignal {
  const own = (name: 'aborted' | 'reason'): unknown => Reflect.get(AbortSignal.prototype, name, signal);
  const isAborted = (): boolean => look() !== undefined || own('aborted') === true;
  const reason = (): unknown => {
    const other = look();
    return own('aborted') === true ? own('reason') : other?.reason;
  };
  return Object.defineProperties(signal, {
    aborted: { get: isAborted },
    reason: { get: reason },
    throwIfAborted: {
      value: () => {
        if (isAborted()) throw reason();
      },
    },
  });
}
