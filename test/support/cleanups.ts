/** Run in reverse order after each test; see `setup.ts`. */
export const cleanups: (() => unknown)[] = [];
