import { afterAll, afterEach, beforeAll, expect } from 'vitest';

const realCalls = new Set<Promise<unknown>>();

/** Stops virtual time from advancing until a call to a real server has settled. */
export function withoutVirtualTime<T>(call: Promise<T>): Promise<T> {
  const settled: Promise<unknown> = Promise.allSettled([call]).then(() => realCalls.delete(settled));
  realCalls.add(settled);
  return call;
}

/** Runs pending callbacks until every promise that can settle has settled. */
export function settle(): Promise<void> {
  return new Promise((resolve) =>
    setImmediate(() => resolve(realCalls.size === 0 ? undefined : Promise.all(realCalls).then(settle))),
  );
}

/** Runs pending callbacks, then returns the state of `promise`. */
export async function outcome(promise: Promise<unknown>): Promise<'pending' | 'resolved' | 'rejected'> {
  let result: 'pending' | 'resolved' | 'rejected' = 'pending';
  promise.then(
    () => {
      result = 'resolved';
    },
    () => {
      result = 'rejected';
    },
  );
  await settle();
  return result;
}

/** Makes each test in the file fail if a rejection goes unhandled. */
export function forbidUnhandledRejections(): void {
  const unhandled: unknown[] = [];
  const note = (cause: unknown): void => {
    unhandled.push(cause);
  };
  beforeAll(() => {
    process.on('unhandledRejection', note);
  });
  afterEach(async () => {
    await settle();
    expect(unhandled.splice(0)).toEqual([]);
  });
  afterAll(() => {
    process.off('unhandledRejection', note);
  });
}

/** Creates a gate: the promise `shut` stays pending until the function `open` is called. */
export function gate(): { readonly shut: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const shut = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { shut, open };
}
