import type { KeptResults } from '../../runtime/store/kept-results.ts';
import type { Calendar } from '../calendar/calendar.ts';
import { withOutcome } from '../state/outcomes.ts';
import { type HistoryMode, withRecent } from '../state/recent.ts';
import { INITIAL, isState, type Run, type State } from '../state/state.ts';
import type { Transition } from '../state/transition.ts';

/** The stored form of a result. It omits the job's error, because the `history` option may forbid storing that. */
interface Kept {
  readonly run: Run;
  readonly wasAborted: boolean;
}

interface Schedule {
  readonly calendar: Calendar;
  readonly currentHistoryMode: () => HistoryMode;
  readonly instance: string;
}

const RESULTS: readonly unknown[] = ['succeeded', 'failed', 'timedOut', 'interrupted'];

/** One schedule's result in the node's own store, from where it reaches the registry after a restart. */
export class KeptResult {
  readonly #name: string;
  readonly #results: KeptResults | undefined;

  /** @param results undefined if the schedule's state is in a record */
  constructor(name: string, results: KeptResults | undefined) {
    this.#name = name;
    this.#results = results;
  }

  get isPending(): boolean {
    return this.#value !== undefined;
  }

  get isDurable(): boolean {
    return this.#results?.isDurable(this.#name) === true;
  }

  get #value(): unknown {
    return this.#results?.get(this.#name);
  }

  /** Idempotent. */
  keep(run: Run, wasAborted: boolean): void {
    if (Object(this.#value).run !== run) this.#results?.keep(this.#name, { run, wasAborted } satisfies Kept);
  }

  forget(): void {
    this.#results?.forget(this.#name);
  }

  /** Returns the write that stores the result. If `state` has no use for it, forgets it and returns null. */
  save(state: State, { calendar, currentHistoryMode, instance }: Schedule): Transition | null {
    const kept = this.#value;
    // The time of a run is not enough to identify it: an old success would end an operator's rerun.
    if (isKept(kept) && kept.run.attemptId === state.run?.attemptId) {
      const { run, wasAborted } = kept;
      const next = withOutcome(state, run, calendar, wasAborted);
      if (next !== null) return { state: withRecent(next, currentHistoryMode(), { instance, wasAborted }) };
    }
    this.forget();
    return null;
  }
}

/** An invalid run would make the schedule's whole state unreadable. */
function isKept(value: unknown): value is Kept {
  const { run } = Object(value);
  return RESULTS.includes(run?.result) && isState({ ...INITIAL, run, lastSuccessAtMs: run.finishedAtMs });
}
