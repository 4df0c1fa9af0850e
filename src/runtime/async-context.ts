/** Keeps the application's `AsyncLocalStorage` contexts out of the library. Browsers have no such contexts. */

interface AsyncResource {
  runInAsyncScope<T>(work: () => T): T;
}

/** The subset of `AsyncLocalStorage` that the library uses. */
export interface ContextStorage<Value> {
  run<T>(value: Value, work: () => T): T;
  getStore(): Value | undefined;
  disable(): void;
}

interface AsyncHooks {
  readonly AsyncResource: new (type: string) => AsyncResource;
  readonly AsyncLocalStorage: new <Value>() => ContextStorage<Value>;
}

const { process } = globalThis as {
  readonly process?: { getBuiltinModule?(name: 'async_hooks'): AsyncHooks };
};
const hooks = process?.getBuiltinModule?.('async_hooks');

const captureContext = (): AsyncResource | undefined => hooks && new hooks.AsyncResource('raftbeat');

const moduleContext = captureContext();

/**
 * Calls `work` synchronously, in the context in which this module was loaded. The timers, requests and listeners that it starts
 * belong neither to the caller's trace nor to the caller's job.
 */
export function detached<T>(work: () => T): T {
  // Each call gets a copy: before Node 24, a listener's `run()` or `enterWith()` writes to the current resource.
  const context = moduleContext?.runInAsyncScope(captureContext);
  return context === undefined ? work() : context.runInAsyncScope(work);
}

/** Returns a new `AsyncLocalStorage`, or null if the platform has none. */
export function createContextStorage<Value>(): ContextStorage<Value> | null {
  return hooks === undefined ? null : new hooks.AsyncLocalStorage<Value>();
}
