/** A method of `T`, or a getter, done wrong: it gets the right one, and what that is given. */
export type Wrong<T, Name extends keyof T> = T[Name] extends (...given: infer Given) => infer Result
  ? (this: T, right: (...given: Given) => Result, ...given: Given) => Result
  : (this: T, right: () => T[Name]) => T[Name];

/** Puts a fault into the code that runs; returns how to take it out again. */
export type Plant = () => () => void;

type Method = (this: unknown, ...given: readonly unknown[]) => unknown;

/**
 * Has all objects of a class do something wrong. It is named by the class and its public method, so that it fits however that
 * is written.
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

/** Runs `look` while all of `plants` are in the code. */
export async function planted<T>(plants: readonly Plant[], look: () => T | Promise<T>): Promise<T> {
  const undo = plants.map((plant) => plant());
  try {
    return await look();
  } finally {
    for (const end of undo.reverse()) end();
  }
}
