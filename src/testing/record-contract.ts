import type { RecordCallOptions, SharedRecord } from '../replicas/record.ts';
import { type ContractCase, check, show } from './contract.ts';

/** Connects {@link recordContract} to an implementation. */
export interface RecordHarness {
  /**
   * Returns a handle to the record whose name is `name`. Handles with the same name share one value, and a
   * new name starts empty.
   */
  open(name: string): SharedRecord | Promise<SharedRecord>;
  /**
   * Deletes the named record as an operator would, without using a handle. If this method is provided, the
   * contract also tests a swap after a deletion.
   */
  remove?(name: string): unknown;
  /**
   * Works like `open`, but returns a handle that shares no connection or pool with any other handle. If this
   * method is provided, the contract also checks that each swap is committed, and that reads are not stuck in
   * an old database snapshot.
   */
  openSeparately?(name: string): SharedRecord | Promise<SharedRecord>;
}

/** Opens another handle to the test case's record. With `suffix`, opens a different record instead. */
type Open = (suffix?: string) => Promise<SharedRecord>;

/**
 * Returns the requirements for a `SharedRecord`, as cases for any test runner. The cases cannot check
 * durability: a record that loses a swap in a crash or failover, such as MongoDB with `w: 1`, passes them
 * all. Test that with a real failover.
 */
export function recordContract(harness: RecordHarness): readonly ContractCase[] {
  const { remove, openSeparately } = harness;
  const rules = {
    ...RULES,
    ...(remove && deletionRules((name) => remove.call(harness, name))),
    ...(openSeparately && connectionRules(async (name) => openSeparately.call(harness, name))),
  };
  return Object.entries(rules).map(([name, rule]) => ({
    name,
    run() {
      const recordName = `contract-${crypto.randomUUID()}`;
      return rule(async (suffix = '') => harness.open(recordName + suffix), recordName);
    },
  }));
}

type Rules = Readonly<Record<string, (open: Open, name: string) => Promise<void>>>;

const RULES: Rules = {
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

function deletionRules(remove: (name: string) => unknown): Rules {
  return {
    'a swap after a deletion fails and does not recreate the record': async (open, name) => {
      const record = await open();
      await expectSwap(record, null, 'a', true);
      await remove(name);
      await expectSwap(record, 'a', 'b', false);
      await expectValue(await open(), null);
      await expectSwap(record, null, 'c', true);
    },
  };
}

function connectionRules(openSeparately: (name: string) => Promise<SharedRecord>): Rules {
  async function exchange(record: SharedRecord, other: SharedRecord): Promise<void> {
    await expectSwap(record, null, 'a', true);
    await expectValue(other, 'a');
    await expectValue(record, 'a');
    await expectSwap(other, 'a', 'b', true);
    await expectValue(record, 'b');
    await expectSwap(record, 'b', 'c', true);
    await expectValue(other, 'c');
  }
  return {
    "separate connections see each other's swaps": async (open, name) =>
      exchange(await open(), await openSeparately(name)),
    "a dedicated and a separate connection see each other's swaps": async (open, name) => {
      const record = await open();
      const dedicated = record.dedicated?.();
      try {
        await exchange(dedicated ?? record, await openSeparately(name));
      } finally {
        dedicated?.close();
      }
    },
  };
}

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
