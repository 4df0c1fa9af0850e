/**
 * An internal getter on a public class. Its key is a symbol, so it cannot collide with the fields of a
 * subclass. All copies of the package share that symbol.
 */
export class HiddenGetter<Value> {
  readonly #key: symbol;

  constructor(name: string) {
    this.#key = Symbol.for(`raftbeat: ${name}`);
  }

  define(target: object, get: () => Value): void {
    Object.defineProperty(target, this.#key, { value: get });
  }

  isOn(target: unknown): boolean {
    return this.#key in Object(target);
  }

  of(target: object): Value {
    return Reflect.get(target, this.#key)();
  }
}
