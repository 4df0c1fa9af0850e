interface BuiltIns {
  readonly Date: Date;
  readonly DOMException: Error;
  readonly Error: Error;
  readonly Map: Map<string, unknown>;
  readonly Promise: Promise<unknown>;
}

/**
 * Like `instanceof`, but also true for a value from another realm, such as an object that a Node.js built-in
 * returns to code running under Jest.
 */
export function isBuiltIn<Name extends keyof BuiltIns>(value: unknown, name: Name): value is BuiltIns[Name] {
  return Object.prototype.toString.call(value) === `[object ${name}]`;
}
