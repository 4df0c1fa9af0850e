// One instance of a service that uses the built package. It prints the fencing token whenever its job starts.
import { fromEnv } from '../../dist/env/index.js';

const raft = fromEnv();
await raft.start();
await raft.whileLeader(({ fencingToken }) => console.log(`job ${fencingToken}`));
