/**
 * Keeps the application's `AsyncLocalStorage` contexts out of the library. Browsers have no such contexts.
 */

import { builtInModule } from '../../workarounds/built-in-modules.ts';
import { clearAsyncContext } from '../../workarounds/clear-async-context.ts';

interface AsyncResource {
  runInAsyncScope<T>(work: () => T): T;
  emitDestroy(): unknown;
}

/** The subset of `AsyncLocalStorage` that the library uses. */
export interface ContextStorage<Value> {
  run<T>(value: Value, work: () => T): T;
  getStore(): Value | undefined;
  disable(): void;
}

interface AsyncHooks {
  readonly AsyncResource: new (type: string, options: object) => AsyncResource;
  readonly AsyncLocalStorage: new <Value>() => ContextStorage<Value>;
}

const hooks = builtInModule<AsyncHooks>('async_hooks');

/**
 * Captures the current async context. The resource is marked as destroyed at once, so that tools such as
 * `jest --detectOpenHandles` do not report it. It remains usable.
 */
function captureContext(): AsyncResource | undefined {
  const resource = hooks && new hooks.AsyncResource('raftbeat', { requireManualDestroy: true });
  resource?.emitDestroy();
  return resource;
}

/**
 * An async context without values. A lazy `import()` can load this module while the application is handling a
 * request, so the captured context must be cleared explicitly. Otherwise every heartbeat would join that
 * request's trace.
 */
const emptyContext = captureContext();
if (emptyContext !== undefined) clearAsyncContext(emptyContext);

/**
 * Calls `work` synchronously, in an empty async context. The timers, requests and listeners that it starts
 * belong neither to the caller's trace nor to the caller's job.
 */
export function detached<T>(work: () => T): T {
  // Give each call its own copy of the empty context. With `--no-async-context-frame`, a listener that calls
  // `run()` or `enterWith()` on an `AsyncLocalStorage` writes its value to the current async resource. If calls
  // shared one resource, that value could leak into other calls.
  const context = emptyContext?.runInAsyncScope(captureContext);
  return context === undefined ? work() : context.runInAsyncScope(work);
}

/** Returns a new `AsyncLocalStorage`, or null if the platform has none. */
export function createContextStorage<Value>(): ContextStorage<Value> | null {
  return hooks === undefined ? null : new hooks.AsyncLocalStorage<Value>();
}
