// Code that is also bundled for other platforms cannot import the modules of Node.js, and gets them from here.
// Browsers have none, so every caller needs a fallback.

/** Returns a module of Node.js, or undefined if the platform cannot load it synchronously. */
export function builtInModule<Module>(name: string): Module | undefined {
  const { process } = globalThis as { readonly process?: { getBuiltinModule?(name: string): unknown } };
  return process?.getBuiltinModule?.(name) as Module | undefined;
}

export function hasBuiltInModules(): boolean {
  return builtInModule('node:events') !== undefined;
}
