/** An item with a deadline. */
export interface HeapItem {
  /** The deadline, in ms on the core's clock. */
  due: number;
  /** The item's index in the heap, or -1 if it is not in the heap. */
  heapIndex: number;
}

/** A binary heap of deadlines, the earliest first. Each item knows its index, so that it can be moved. */
export class DeadlineHeap<Item extends HeapItem> {
  readonly #heap: Item[] = [];
  /** A contiguous copy of the deadlines, which avoids a cache miss per comparison. */
  readonly #dues: number[] = [];

  /** The earliest deadline, or Infinity if the heap is empty. */
  get first(): number {
    return this.#dues[0] ?? Infinity;
  }

  /** Sets the deadline of `item`, and adds it if it is new. */
  set(item: Item, due: number): void {
    item.due = due;
    this.#settle(item, due, item.heapIndex < 0 ? this.#heap.length : item.heapIndex);
  }

  /** Removes `item`, if it is in the heap. */
  delete(item: Item): void {
    const { heapIndex } = item;
    if (heapIndex < 0) return;
    item.heapIndex = -1;
    const last = this.#heap.pop() as Item;
    const due = this.#dues.pop() as number;
    if (last !== item) this.#settle(last, due, heapIndex);
  }

  /** Removes and returns the first item if it is due at `now`. */
  take(now: number): Item | null {
    const first = this.#heap[0];
    if (first === undefined || this.first > now) return null;
    this.delete(first);
    return first;
  }

  /**
   * Puts `item` at the correct heap position for the deadline `due`, by sifting up or down from the empty
   * slot at index `from`.
   */
  #settle(item: Item, due: number, from: number): void {
    let gap = from;
    for (let next = this.#towards(due, gap); next !== gap; next = this.#towards(due, gap)) {
      this.#put(this.#heap[next] as Item, this.#dues[next] as number, gap);
      gap = next;
    }
    this.#put(item, due, gap);
  }

  /**
   * Returns the index to which the empty slot moves next. The slot moves up if its parent is due later than
   * `due`. Otherwise it moves down if its earliest child is due sooner than `due`. If neither applies, the
   * index is unchanged.
   */
  #towards(due: number, heapIndex: number): number {
    const dues = this.#dues;
    const parent = (heapIndex - 1) >> 1;
    if (heapIndex > 0 && (dues[parent] as number) > due) return parent;
    let child = 2 * heapIndex + 1;
    if (child + 1 < dues.length && (dues[child + 1] as number) < (dues[child] as number)) child++;
    return child < dues.length && (dues[child] as number) < due ? child : heapIndex;
  }

  #put(item: Item, due: number, heapIndex: number): void {
    item.heapIndex = heapIndex;
    this.#heap[heapIndex] = item;
    this.#dues[heapIndex] = due;
  }
}
