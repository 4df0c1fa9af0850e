const CHUNK_BITS = 18;
const CHUNK = 2 ** CHUNK_BITS;

/** A chunked list of 32-bit integers, which grows without copying or overallocating. */
export class Int32List {
  length = 0;
  readonly #chunks: (Int32Array | null)[] = [];

  push(entry: number): void {
    if (this.length % CHUNK === 0) this.#chunks.push(new Int32Array(CHUNK));
    (this.#chunks.at(-1) as Int32Array)[this.length++ % CHUNK] = entry;
  }

  pushAll(vector: Int32Array): void {
    for (let at = 0; at < vector.length; at++) this.push(vector[at] as number);
  }

  at(at: number): number {
    return (this.#chunks[at >>> CHUNK_BITS] as Int32Array)[at % CHUNK] as number;
  }

  /** Fills `vector` with the elements that start at index `at`. */
  read(at: number, vector: Int32Array): void {
    for (let of = 0; of < vector.length; of++) vector[of] = this.at(at + of);
  }

  /** Frees the chunks before `end`. */
  forget(end: number): void {
    const chunk = (end >>> CHUNK_BITS) - 1;
    if (chunk >= 0) this.#chunks[chunk] = null;
  }
}
