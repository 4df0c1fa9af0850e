/**
 * An internal getter on a public class. All copies of the package use the same keys, which cannot collide with
 * the fields of a subclass.
 *
 * The getter must also work through an application's `Proxy`, which may trap only `get`, wrap every function,
 * ignore symbols, or treat every string key as a method. So it is a plain property with both kinds of key.
 */
export class HiddenGetter<Value> {
  readonly #name: string;
  readonly #symbol: symbol;

  constructor(name: string) {
    this.#name = `raftbeat getter: ${name}`;
    this.#symbol = Symbol.for(this.#name);
  }

  define(target: object, get: () => Value): void {
    Object.defineProperties(target, { [this.#symbol]: { get }, [this.#name]: { get } });
  }

  isOn(target: unknown): boolean {
    return this.of(target) !== undefined;
  }

  of(target: unknown): Value {
    return Reflect.get(Object(target), this.#symbol) ?? Reflect.get(Object(target), this.#name);
  }
}
