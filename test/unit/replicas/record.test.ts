import type { SharedRecord } from 'raftbeat/replicas';
import { type ContractCase, MemoryRecord, recordContract } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { expectToPass } from '../../support/expect-to-pass.ts';

type Fault = (record: MemoryRecord) => Partial<SharedRecord>;

function contractWith(fault: Fault): readonly ContractCase[] {
  const records = new Map<string, MemoryRecord>();
  return recordContract({
    open(name) {
      const record = records.get(name) ?? new MemoryRecord();
      records.set(name, record);
      return { read: record.read.bind(record), swap: record.swap.bind(record), ...fault(record) };
    },
  });
}

test.each(contractWith(() => ({})))('MemoryRecord: $name', ({ run }) => expectToPass(run));

test.each(
  Object.entries<Fault>({
    'ignores the expected value': (record) => ({
      swap: (_, next, call) => record.swap(record.value, next, call),
    }),
    'compares and writes in two steps': (record) => ({
      swap: async (expected, next, call) =>
        (await record.read(call)) === expected && record.swap(record.value, next, call),
    }),
    'reads an empty string as null': (record) => ({ read: async () => record.value || null }),
    'returns undefined for null': (record) => ({ read: async () => record.value ?? (undefined as never) }),
    'ignores the signal': (record) => ({
      swap: (expected, next) => record.swap(expected, next, new AbortController()),
    }),
    'connects to another database': () => ({
      dedicated: () => Object.assign(new MemoryRecord(), { close() {} }),
    }),
  }),
)('the SharedRecord contract tests fail for an adapter that %s', async (_, fault) => {
  await expect(Promise.all(contractWith(fault).map(({ run }) => run()))).rejects.toThrow(/^expected/);
});

test.each(['writes', 'reads'])(
  'the SharedRecord contract tests detect an adapter that keeps %s inside an open transaction',
  async (what) => {
    const committed = new Map<string, MemoryRecord>();
    const stored = (name: string) =>
      committed.get(name) ?? committed.set(name, new MemoryRecord()).get(name)!;
    const open = (name: string): SharedRecord => {
      const view = new MemoryRecord();
      return {
        read: (call) => view.read(call),
        swap: async (...args) =>
          (what === 'writes' || (await stored(name).swap(...args))) && view.swap(...args),
      };
    };
    const cases = recordContract({ open, openSeparately: stored }).slice(contractWith(() => ({})).length);
    expect(cases).toHaveLength(2);
    for (const { run } of cases) await expect(run()).rejects.toThrow(/^expected read/);
  },
);
