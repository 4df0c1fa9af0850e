/** Cleanup functions, which `setup.ts` calls in reverse order after each test. */
export const cleanups: (() => unknown)[] = [];
