/**
 * Counts the abandoned calls that have not ended, by schedule name. The count outlives a `schedule` call, or each
 * reload would allow `maxAbandoned` more.
 */
export class AbandonedCalls {
  readonly #counts = new Map<string, number>();

  countOf(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  add(name: string): void {
    this.#counts.set(name, this.countOf(name) + 1);
  }

  remove(name: string): void {
    const count = this.countOf(name) - 1;
    if (count > 0) this.#counts.set(name, count);
    else this.#counts.delete(name);
  }
}
