// One instance of a service with a single scheduled run, which lasts until a file appears. The schedule has
// no run lease, so a deploy interrupts that run.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { schedule } from 'raftbeat/schedule';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { startElector } from './elector.ts';

const [directory = '', cron = ''] = process.argv.slice(2);
const { raft, records, record } = await startElector(STEADY_TIMEOUT_MS);

setInterval(() => {
  const run = raft.metrics().schedules?.[0]?.lastRun;
  if (run?.result === 'succeeded')
    console.log(`recorded attempt ${run.attempt} with ${raft.metrics().health.jobFaults.length} faults`);
}, 100).unref();

await schedule(raft, { name: 'report', cron, record, runLeaseMs: 0 }, async ({ attempt, signal }) => {
  console.log(`started attempt ${attempt}`);
  while (!existsSync(join(directory, 'finish'))) await sleep(50, undefined, { signal });
  console.log(`finished attempt ${attempt}`);
});
await raft.stop();
await records?.close();
