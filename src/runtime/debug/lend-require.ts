/**
 * Defines a global `require` for Node's own modules, until the returned function is called.
 *
 * The CommonJS packages `debug` and `ws` require such modules while they load. When esbuild bundles them into an ES module, that becomes a
 * call of a global `require`. Without one, the service would end with `Dynamic require of "tty" is not supported`.
 */
export function lendRequire(): () => void {
  // Browsers have no process.
  const { process } = globalThis as { readonly process?: { getBuiltinModule?(name: string): unknown } };
  if ('require' in globalThis || process?.getBuiltinModule === undefined) return () => {};
  const require = (name: string): unknown => {
    const found = process.getBuiltinModule?.(name);
    // Both packages also try optional modules, and work without them.
    if (found === undefined) throw new Error(`Cannot find module '${name}'`);
    return found;
  };
  Reflect.set(globalThis, 'require', require);
  return () => void Reflect.deleteProperty(globalThis, 'require');
}
