/**
 * An internal value on an object that the application may also hold, such as a transport, a record or an error.
 * Every copy of the package uses the same key.
 */
export class HiddenGetter<Value> {
  readonly #key: symbol;

  constructor(name: string) {
    this.#key = Symbol.for(`raftbeat: ${name}`);
  }

  define(target: object, get: () => Value): void {
    Object.defineProperty(target, this.#key, { value: get, writable: true });
  }

  /** Returns undefined if `target` lacks the getter. An application's proxy sees no unknown key being read. */
  of(target: unknown): Value | undefined {
    return Object.getOwnPropertyDescriptor(Object(target), this.#key)?.value();
  }
}
