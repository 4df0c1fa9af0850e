import { hash } from '../../core/ranking.js';

/** V8 grows a map by rehashing all of it at once. For so many keys that takes some 30 ms, and for a million over 100. */
const MOST_IN_ONE = 2 ** 18;
const PARTS = 64;

/** A map that grows to `size` keys in short steps. A large one has its keys in no particular order. */
export function mapFor<Value>(size: number): Map<string, Value> {
  return size > MOST_IN_ONE ? new LargeMap() : new Map();
}

/** A map in parts, each of which grows by itself. */
class LargeMap<Value> extends Map<string, Value> {
  readonly #parts = Array.from({ length: PARTS }, () => new Map<string, Value>());

  override get size(): number {
    return this.#parts.reduce((size, part) => size + part.size, 0);
  }

  override get(key: string): Value | undefined {
    return this.#partOf(key).get(key);
  }

  override has(key: string): boolean {
    return this.#partOf(key).has(key);
  }

  override set(key: string, value: Value): this {
    this.#partOf(key).set(key, value);
    return this;
  }

  override delete(key: string): boolean {
    return this.#partOf(key).delete(key);
  }

  override clear(): void {
    for (const part of this.#parts) part.clear();
  }

  override *keys(): Generator<string, undefined> {
    for (const part of this.#parts) yield* part.keys();
  }

  override *values(): Generator<Value, undefined> {
    for (const part of this.#parts) yield* part.values();
  }

  override *entries(): Generator<[string, Value], undefined> {
    for (const part of this.#parts) yield* part;
  }

  override [Symbol.iterator](): Generator<[string, Value], undefined> {
    return this.entries();
  }

  override forEach(act: (value: Value, key: string, map: Map<string, Value>) => void): void {
    for (const [key, value] of this) act(value, key, this);
  }

  #partOf(key: string): Map<string, Value> {
    return this.#parts[hash(key) % PARTS] as Map<string, Value>;
  }
}
