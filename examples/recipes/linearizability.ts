// Checks a recorded history of registry calls, for example from a test of your own transport or store.
//
//   node examples/recipes/linearizability.ts
import { checkLinearizable } from 'raftbeat/testing';

// Give each call its start time, its end time and its result. If its outcome is unknown, set `return` to null.
// This history fails, because the read misses a write that had already returned.
const result = checkLinearizable([
  { client: 'a', type: 'publish', key: 'plan', value: 'pro', call: 0, return: 10, output: 1 },
  { client: 'b', type: 'read', key: 'plan', call: 20, return: 30, output: null },
]);

if (result.ok === 'unknown') console.log('raise the budget option to check', result.keys);
else console.log(result.ok ? 'linearizable' : `not linearizable: ${result.explanation}`);
