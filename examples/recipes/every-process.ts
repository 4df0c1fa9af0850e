// Runs a job in every process, beside the replica that runs your shared jobs. The label tells the two apart
// in logs. Export only the shared replica's metrics: this one always leads, so it would count as another
// leader in `raftbeat_leader`.
//
//   node examples/recipes/every-process.ts
import { hostname } from 'node:os';
import { startJobs } from 'raftbeat/jobs';
import { inMemory } from 'raftbeat/replicas';

const label = `${hostname()}/${process.pid}/local`;
const local = await startJobs({ record: inMemory({ warn: false }), label });
local.schedule({ name: 'cache', cron: '*/5 * * * * *' }, () => console.log('running the cache job'));
