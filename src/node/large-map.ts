/** V8 grows a map by rehashing all of it at once. For so many keys that takes some 20 ms, and for a million 80 ms. */
const MOST_IN_PART = 2 ** 18;

/** A map that grows to `size` keys in short steps. */
export function mapFor<Key, Value>(size: number): Map<Key, Value> {
  return size > MOST_IN_PART ? new LargeMap() : new Map();
}

/** A map in parts: when all of them are full, it begins another. */
class LargeMap<Key, Value> extends Map<Key, Value> {
  #parts: Map<Key, Value>[] = [new Map()];

  override get size(): number {
    return this.#parts.reduce((size, part) => size + part.size, 0);
  }

  override get(key: Key): Value | undefined {
    return this.#partOf(key)?.get(key);
  }

  override has(key: Key): boolean {
    return this.#partOf(key) !== undefined;
  }

  override set(key: Key, value: Value): this {
    const part = this.#partOf(key) ?? this.#parts.find(({ size }) => size < MOST_IN_PART);
    if (part === undefined) this.#parts.push(new Map([[key, value]]));
    else part.set(key, value);
    return this;
  }

  override delete(key: Key): boolean {
    return this.#partOf(key)?.delete(key) === true;
  }

  override clear(): void {
    this.#parts = [new Map()];
  }

  override *keys(): Generator<Key, undefined> {
    for (const part of this.#parts) yield* part.keys();
  }

  override *values(): Generator<Value, undefined> {
    for (const part of this.#parts) yield* part.values();
  }

  override *entries(): Generator<[Key, Value], undefined> {
    for (const part of this.#parts) yield* part;
  }

  override [Symbol.iterator](): Generator<[Key, Value], undefined> {
    return this.entries();
  }

  override forEach(act: (value: Value, key: Key, map: Map<Key, Value>) => void): void {
    for (const [key, value] of this) act(value, key, this);
  }

  #partOf(key: Key): Map<Key, Value> | undefined {
    return this.#parts.find((part) => part.has(key));
  }
}
