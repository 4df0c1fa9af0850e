import { builtInModule, hasBuiltInModules } from '../built-in-modules.ts';

/**
 * Installs a temporary global `require` for Node.js built-ins, and returns a function that removes it.
 *
 * `debug` and `ws` are CommonJS and require built-ins at load time. In an esbuild ESM bundle those calls need
 * a global `require`, or the process crashes with `Dynamic require of "tty" is not supported`.
 */
export function lendRequire(): () => void {
  if ('require' in globalThis || !hasBuiltInModules()) return () => {};
  const require = (name: string): unknown => {
    const found = builtInModule(name);
    // `debug` and `ws` probe for optional dependencies, and catch this error.
    if (found === undefined) throw new Error(`Cannot find module '${name}'`);
    return found;
  };
  Reflect.set(globalThis, 'require', require);
  return () => void Reflect.deleteProperty(globalThis, 'require');
}
