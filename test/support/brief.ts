// `npm run verify -- --brief` shortens the tests that repeat one check for many seeds or versions.

export const IS_BRIEF: boolean = process.env['VERIFY_BRIEF'] !== undefined;

/** Returns `count`, or a fifth of it in a brief run. */
export function seedCount(count: number): number {
  return IS_BRIEF ? Math.ceil(count / 5) : count;
}

/** Returns `all`, or only the last one in a brief run. List the newest version last. */
export function versions<T>(all: readonly T[]): readonly T[] {
  return IS_BRIEF ? all.slice(-1) : all;
}
