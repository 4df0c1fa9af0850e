import { isBuiltIn } from '../runtime/built-in.ts';

/** The part of a Vitest or `node:test` context that a case uses to mark itself as skipped. */
export interface CaseRunner {
  readonly skip?: (reason: string) => unknown;
}

/** A contract test that works with any test runner: `test(contractCase.name, contractCase.run)`. */
export interface ContractCase {
  /** The test title. */
  readonly name: string;
  /**
   * Runs the test, and rejects with the expected and actual values if it fails. A case that does not apply to
   * the implementation calls `runner.skip` with the reason.
   */
  readonly run: (runner?: CaseRunner) => Promise<void>;
}

/**
 * Fails a contract case unless `condition` holds.
 *
 * @throws Error with `message`
 */
export function check(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Error(message);
}

/** Serializes a value with sorted keys, so that equal data compares equal as a string. */
export function show(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => {
    if (isBuiltIn(part, 'Map')) return [...part].sort(([a], [b]) => (a < b ? -1 : 1));
    if (part === null || typeof part !== 'object' || Array.isArray(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}
