import { expect } from 'vitest';

/**
 * Runs a check that reports failure by throwing, such as a case of a contract suite. The check counts as the
 * test's assertion. A concurrent test must pass the `expect` of its context.
 */
export async function expectToPass(
  check: () => Promise<unknown>,
  assert: typeof expect = expect,
): Promise<void> {
  await assert(check().then(() => 'passed')).resolves.toBe('passed');
}
