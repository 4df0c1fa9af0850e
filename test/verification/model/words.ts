const CHUNK_BITS = 18;
const CHUNK = 2 ** CHUNK_BITS;

/** A chunked list of 32-bit words, which grows without copying or overallocating. */
export class Words {
  length = 0;
  readonly #chunks: (Int32Array | null)[] = [];

  push(word: number): void {
    if (this.length % CHUNK === 0) this.#chunks.push(new Int32Array(CHUNK));
    (this.#chunks.at(-1) as Int32Array)[this.length++ % CHUNK] = word;
  }

  pushAll(words: Int32Array): void {
    for (let at = 0; at < words.length; at++) this.push(words[at] as number);
  }

  at(at: number): number {
    return (this.#chunks[at >>> CHUNK_BITS] as Int32Array)[at % CHUNK] as number;
  }

  /** Fills `words` starting at index `at`. */
  read(at: number, words: Int32Array): void {
    for (let of = 0; of < words.length; of++) words[of] = this.at(at + of);
  }

  /** Frees the chunks before `end`. */
  forget(end: number): void {
    const chunk = (end >>> CHUNK_BITS) - 1;
    if (chunk >= 0) this.#chunks[chunk] = null;
  }
}
