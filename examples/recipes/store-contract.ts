// Checks an implementation of `RaftStore`. Put your class in place of `FileStore`.
//
//   NODE_ENV=development node examples/recipes/store-contract.ts
import { mkdtemp, rm } from 'node:fs/promises';
import { FileStore } from 'raftbeat/file';
import { type StorePlace, storeContract } from 'raftbeat/testing';

// Prepares an empty storage location for one case.
async function create(): Promise<StorePlace> {
  const directory = await mkdtemp('store-');
  return {
    open: () => new FileStore(`${directory}/raft`),
    dispose: () => rm(directory, { recursive: true }),
  };
}

for (const { name, run } of storeContract({ create })) {
  await run();
  console.log(`passed: ${name}`);
}
