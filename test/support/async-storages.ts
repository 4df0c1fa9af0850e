import { AsyncLocalStorage } from 'node:async_hooks';

const used = new Set<AsyncLocalStorage<unknown>>();
const { run } = AsyncLocalStorage.prototype;

AsyncLocalStorage.prototype.run = function (this: AsyncLocalStorage<unknown>, ...args: unknown[]) {
  used.add(this);
  return Reflect.apply(run, this, args);
};

/**
 * Disables each `AsyncLocalStorage` until its next `run()`. A test that leaves a job running also leaves the
 * library's storage enabled. Before Node 24, that slows down every promise of the worker's later test files.
 */
export function disableAsyncStorages(): void {
  for (const storage of used) storage.disable();
  used.clear();
}
