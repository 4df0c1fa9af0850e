import { RaftError } from '../errors.ts';
import type { AnswerOutput } from '../outputs.ts';
import type { Forwarded } from './writes.ts';

const MAX_REMEMBERED = 10_000;

interface Forward {
  readonly process: number;
  readonly number: number;
  readonly ids: number[];
  result: AnswerOutput['result'] | null;
}

/**
 * Deduplicates forwarded writes, which the network may deliver twice (section 4, writes).
 *
 * Outcomes are cached until this node next becomes the leader. Each forwarded write names the term of the
 * leader that it was sent to. If that is not the last term in which this process was the leader, the write
 * gets `OUTCOME_UNKNOWN`. The reason is that an earlier process with this node id may have been the leader in
 * that term and applied the write.
 */
export class Forwards {
  readonly #output: (answer: AnswerOutput) => void;
  readonly #known = new Map<string, Forward>();
  readonly #byId = new Map<number, Forward>();
  /**
   * The highest write number that has been evicted from the cache, for each sending process. A write with
   * that number or a lower number cannot be told apart from a duplicate.
   */
  readonly #forgotten = new Map<number, number>();
  /** The last term in which this process was the leader, or null. */
  #term: number | null = null;

  constructor(output: (answer: AnswerOutput) => void) {
    this.#output = output;
  }

  begin(term: number): void {
    this.#term = term;
    this.#known.clear();
    this.#byId.clear();
    this.#forgotten.clear();
  }

  /**
   * Whether the write may be a duplicate. If so, this method answers the request `id` with the original
   * outcome or with `OUTCOME_UNKNOWN`.
   */
  isRepeated(id: number, forward: Forwarded): boolean {
    const known = this.#known.get(nameOf(forward));
    if (known !== undefined) this.#repeat(id, known);
    else if (this.#mayBeDuplicate(forward)) {
      const message = 'this write may be a duplicate, and its original outcome is no longer known';
      this.#output({ type: 'answer', id, result: new RaftError('OUTCOME_UNKNOWN', message) });
    } else return false;
    return true;
  }

  note(id: number, forward: Forwarded): void {
    const { process, number } = forward;
    const noted: Forward = { process, number, ids: [id], result: null };
    this.#known.set(nameOf(forward), noted);
    this.#byId.set(id, noted);
  }

  /** Emits a result. For a forwarded write, every waiting duplicate of the write receives the same result. */
  answered(answer: AnswerOutput): void {
    const forward = this.#byId.get(answer.id);
    if (forward === undefined) {
      this.#output(answer);
      return;
    }
    this.#byId.delete(answer.id);
    forward.result = answer.result;
    for (const id of forward.ids.splice(0)) this.#output({ ...answer, id });
    this.#forgetOldest();
  }

  #mayBeDuplicate({ process, number, term }: Forwarded): boolean {
    return term !== this.#term || number <= (this.#forgotten.get(process) ?? 0);
  }

  #repeat(id: number, { ids, result }: Forward): void {
    if (result === null) ids.push(id);
    else this.#output({ type: 'answer', id, result });
  }

  #forgetOldest(): void {
    for (const [name, { process, number, result }] of this.#known) {
      if (this.#known.size <= MAX_REMEMBERED || result === null) return;
      this.#known.delete(name);
      this.#forgotten.set(process, Math.max(number, this.#forgotten.get(process) ?? 0));
    }
  }
}

function nameOf({ process, number }: Forwarded): string {
  return `${process}/${number}`;
}
