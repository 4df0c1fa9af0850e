/** Functions to call after the test, the last one first; see `setup.ts`. */
export const cleanups: (() => unknown)[] = [];
