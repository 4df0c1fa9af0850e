/**
 * An internal getter on a public class. All copies of the package use the same key, which is not an
 * identifier and so does not collide with the fields of a subclass.
 *
 * The getter must also work through an application's `Proxy`. Many proxies trap only `get`, ignore symbols or
 * wrap every function, so this is a plain property read with a string key.
 */
export class HiddenGetter<Value> {
  readonly #key: string;

  constructor(name: string) {
    this.#key = `raftbeat: ${name}`;
  }

  define(target: object, get: () => Value): void {
    Object.defineProperty(target, this.#key, { get });
  }

  isOn(target: unknown): boolean {
    return this.of(target) !== undefined;
  }

  of(target: unknown): Value {
    return Reflect.get(Object(target), this.#key);
  }
}
