/**
 * The program that the Kubernetes StatefulSet, Compose and pm2 files in this folder run. Those files
 * configure the program with `RAFTBEAT_` variables. To try it as a single process:
 *
 *     RAFTBEAT_MEMBERS=local RAFTBEAT_DATA_DIR=$(mktemp -d) node examples/deployment/service.ts
 */
import { fromEnv } from 'raftbeat/env';

const raft = fromEnv({ logger: console });
await raft.start();

// `whileLeader` rejects if the node fails, for example on a full disk. The process then exits with code 1,
// and its supervisor restarts it.
await raft.whileLeader(({ fencingToken }) => console.log(`running the job with token ${fencingToken}`));
