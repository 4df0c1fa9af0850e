import { test } from 'vitest';
import type { ContractCase } from '../../src/testing/contract.ts';
import { expectToPass } from './expect-to-pass.ts';

/** Registers each contract case as a test. A case that does not apply is reported as skipped. */
export function testContract(cases: readonly ContractCase[], { concurrent = false } = {}): void {
  for (const { name, run } of cases) {
    test(name, { concurrent }, async ({ expect, skip }) => {
      const skipReasons: string[] = [];
      await expectToPass(() => run({ skip: (reason) => skipReasons.push(reason) }), expect);
      if (skipReasons.length > 0) skip(skipReasons.join('; '));
    });
  }
}
