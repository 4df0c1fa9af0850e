/**
 * An internal getter on a public class. All copies of the package use the same keys, which cannot collide with
 * the fields of a subclass.
 *
 * The getter must also work through an application's `Proxy`, which may trap only `get`, wrap every function,
 * ignore symbols, or treat every string key as a method. So it is a plain property with both kinds of key. A
 * recursive proxy also wraps every object that it reads, so the property holds a box whose method returns the value.
 */
export class HiddenGetter<Value> {
  readonly #name: string;
  readonly #symbol: symbol;
  /** The only key that raftbeat 0.3.0 knows. It holds a function that returns the value. */
  readonly #legacy: symbol;

  constructor(name: string) {
    this.#name = `raftbeat getter: ${name}`;
    this.#symbol = Symbol.for(this.#name);
    this.#legacy = Symbol.for(`raftbeat: ${name}`);
  }

  define(target: object, get: () => Value): void {
    const box = { get };
    // A proxy must not wrap the value of a read-only property. Accessors would add a kilobyte to each group.
    Object.defineProperties(target, {
      [this.#symbol]: { value: box, writable: true },
      [this.#name]: { value: box, writable: true },
      [this.#legacy]: { value: get, writable: true },
    });
  }

  isOn(target: unknown): boolean {
    return this.of(target) !== undefined;
  }

  /** Like `of`, for an object that may be the application's own. A proxy of it sees no unknown key being read. */
  find(target: unknown): Value | undefined {
    return Object.hasOwn(Object(target), this.#symbol) ? this.of(target) : undefined;
  }

  of(target: unknown): Value {
    const owner = Object(target);
    // Freezing makes the property read-only, so reading it through a recursive proxy would throw.
    const own = Object.getOwnPropertyDescriptor(owner, this.#symbol);
    const box = own?.writable === false ? own.value : (owner[this.#symbol] ?? owner[this.#name]);
    return box?.get === undefined ? owner[this.#legacy]?.() : box.get();
  }
}
