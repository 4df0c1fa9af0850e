import type { RecordCallOptions, SharedRecord } from '../replicas/record.js';
import { type ContractCase, check, show } from './contract.js';

/** Connects {@link recordContract} to an implementation. */
export interface RecordHarness {
  /** Returns a handle to the record `name`. Handles with the same name share one value, and a new name starts empty. */
  open(name: string): SharedRecord | Promise<SharedRecord>;
}

/** Opens another handle to the case's record, or with `suffix` to a different record. */
type Open = (suffix?: string) => Promise<SharedRecord>;

/** Returns the requirements for a `SharedRecord`, as cases for any test runner. They cannot check durability. */
export function recordContract(harness: RecordHarness): readonly ContractCase[] {
  return Object.entries(RULES).map(([name, rule]) => ({
    name,
    run() {
      const recordName = `contract-${crypto.randomUUID()}`;
      return rule(async (suffix = '') => harness.open(recordName + suffix));
    },
  }));
}

const RULES: Readonly<Record<string, (open: Open) => Promise<void>>> = {
  'a new record reads as null': async (open) => expectValue(await open(), null),
  'other handles read each stored value verbatim': async (open) => {
    const [writer, reader] = [await open(), await open()];
    let previous: string | null = null;
    for (const value of ['a', '', 'null', ' {"b": 1.0, "a": 2} ', `ü名🙂'"\\\n$1`, 'x'.repeat(20_000)]) {
      await expectSwap(writer, previous, value, true);
      await expectValue(reader, value);
      previous = value;
    }
  },
  'a swap changes nothing unless the value matches exactly': async (open) => {
    const record = await open();
    for (const expected of ['a', '']) await expectSwap(record, expected, 'b', false);
    await expectSwap(record, null, 'a', true);
    for (const expected of [null, '', 'A', 'a ', '%']) await expectSwap(record, expected, 'b', false);
    await expectValue(record, 'a');
  },
  'exactly one of several concurrent swaps succeeds': async (open) => {
    const handles = await Promise.all(Array.from({ length: 8 }, () => open()));
    let current: string | null = null;
    for (let round = 0; round < 5; round++) {
      const results: boolean[] = await Promise.all(
        handles.map((handle, index) => handle.swap(current, `${round}/${index}`, call())),
      );
      check(results.filter(Boolean).length === 1, `expected one successful swap, got ${show(results)}`);
      current = `${round}/${results.indexOf(true)}`;
    }
    await expectValue(await open(), current);
  },
  'records with different names are independent': async (open) => {
    await expectSwap(await open(), null, 'a', true);
    await expectValue(await open(`'s neighbor`), null);
  },
  'a swap with an aborted signal rejects and stores nothing': async (open) => {
    const record = await open();
    const [result] = await Promise.allSettled([record.swap(null, 'a', { signal: AbortSignal.abort() })]);
    check(result.status === 'rejected', 'expected the swap to reject, but it resolved');
    await expectValue(record, null);
  },
  'a dedicated connection, if there is one, shares the value and closes independently': async (open) => {
    const record = await open();
    const dedicated = record.dedicated?.();
    try {
      await expectSwap(dedicated ?? record, null, 'a', true);
    } finally {
      dedicated?.close();
    }
    await expectValue(record, 'a');
  },
};

const call = (): RecordCallOptions => ({ signal: new AbortController().signal });
const brief = (value: unknown): string => String(show(value)).slice(0, 60);

async function expectValue(record: SharedRecord, expected: string | null): Promise<void> {
  const value = await record.read(call());
  check(value === expected, `expected read() to return ${brief(expected)}, got ${brief(value)}`);
}

async function expectSwap(
  record: SharedRecord,
  from: string | null,
  to: string,
  expected: boolean,
): Promise<void> {
  const result = await record.swap(from, to, call());
  check(
    result === expected,
    `expected swap(${brief(from)}, ${brief(to)}) to return ${expected}, got ${brief(result)}`,
  );
}
