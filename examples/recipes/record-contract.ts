// Checks an implementation of `SharedRecord`. Replace `open` with a function that returns your record for the
// given name. To run more cases, also pass `remove` and `openSeparately`.
//
//   node examples/recipes/record-contract.ts
import { MemoryRecord, recordContract } from 'raftbeat/testing';

const records = new Map<string, MemoryRecord>();
function open(name: string): MemoryRecord {
  const record = records.get(name) ?? new MemoryRecord();
  records.set(name, record);
  return record;
}

for (const { name, run } of recordContract({ open })) {
  await run();
  console.log(`passed: ${name}`);
}
