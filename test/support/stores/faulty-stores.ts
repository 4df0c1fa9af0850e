import { expect, test } from 'vitest';
import type { ContractCase } from '../../../src/testing/contract.ts';
import { slowTest, sweep } from '../sweeps.ts';

/**
 * Registers tests that check a store contract itself. The contract must accept a correct store and reject
 * each faulty store. Each of its cases must fail for at least one faulty store.
 *
 * @param faults maps each store defect to the names of the cases that must detect it; other cases may fail
 *   too
 * @param casesFor returns the contract for a store with the given defect, or for a correct store
 */
export function testAgainstFaultyStores<Fault extends string>(
  faults: Readonly<Record<Fault, readonly string[]>>,
  casesFor: (fault: Fault | null) => readonly ContractCase[],
): void {
  const allFaults = Object.keys(faults) as Fault[];

  test('accepts a correct store', async () => {
    expect(await failingCases(casesFor(null))).toEqual([]);
  });

  for (const fault of sweep(allFaults)) {
    test(`rejects a store that ${fault}`, async () => {
      expect(await failingCases(casesFor(fault))).toEqual(expect.arrayContaining<string>([...faults[fault]]));
    });
  }

  slowTest('every case of the store contract detects at least one faulty store', async () => {
    expect(await skippedCases(casesFor(null))).toEqual(new Map());
    const failing: string[] = [];
    for (const fault of allFaults) failing.push(...(await failingCases(casesFor(fault))));
    expect(new Set(failing)).toEqual(new Set(casesFor(null).map(({ name }) => name)));
  });
}

/** Runs `cases`, and returns the names of those that fail. */
export async function failingCases(cases: readonly ContractCase[]): Promise<readonly string[]> {
  const names: string[] = [];
  for (const { name, run } of cases) {
    await run().catch((error: unknown) => {
      expect(error).toBeInstanceOf(Error);
      names.push(name);
    });
  }
  return names;
}

/** Runs `cases`, and maps the name of each skipped case to its reason. Failures are ignored. */
export async function skippedCases(cases: readonly ContractCase[]): Promise<ReadonlyMap<string, string>> {
  const reasons = new Map<string, string>();
  for (const { name, run } of cases)
    await run({ skip: (reason) => reasons.set(name, reason) }).catch(() => {});
  return reasons;
}
