/** A buggy replacement for a method or getter. It receives the original and its arguments. */
export type Wrong<T, Name extends keyof T> = T[Name] extends (...given: infer Given) => infer Result
  ? (this: T, right: (...given: Given) => Result, ...given: Given) => Result
  : (this: T, right: () => T[Name]) => T[Name];

/** Installs a bug and returns a function that removes it. */
export type Plant = () => () => void;

type Method = (this: unknown, ...given: readonly unknown[]) => unknown;

/**
 * Replaces a public method on a class's prototype. Unlike a text patch, the replacement survives changes to
 * the method's body.
 */
export function wrong<T extends object, Name extends keyof T & string>(
  type: { readonly prototype: T; readonly name: string },
  name: Name,
  how: Wrong<T, Name>,
): Plant {
  return () => {
    const right = Object.getOwnPropertyDescriptor(type.prototype, name);
    if (right === undefined) throw new Error(`${type.name} has no ${name}`);
    const { get, value } = right as { get?: Method; value?: Method };
    const planted: Method = function (...given) {
      const method = (get ?? value) as Method;
      return (how as Method).call(this, (...changed: unknown[]) => method.apply(this, changed), ...given);
    };
    Object.defineProperty(type.prototype, name, {
      ...right,
      ...(get ? { get: planted } : { value: planted }),
    });
    return () => void Object.defineProperty(type.prototype, name, right);
  };
}

/** Installs all the bugs in `plants`, runs the callback, and then removes the bugs. */
export async function planted<T>(plants: readonly Plant[], look: () => T | Promise<T>): Promise<T> {
  const undo = plants.map((plant) => plant());
  try {
    return await look();
  } finally {
    for (const end of undo.reverse()) end();
  }
}
