// One instance of a service whose schedule runs every second. The instance is a replica if DATABASE_URL is
// set. Otherwise it is a node with a registry.
import { appendFileSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { schedule } from 'raftbeat/schedule';
import { startElector } from './elector.ts';

export interface LogEntry {
  readonly event: 'started' | 'finished' | 'recorded' | NodeJS.Signals;
  readonly instance: number;
  readonly tick: number;
  readonly attempt: number;
  readonly atMs: number;
}

const [directory = '', instance] = process.argv.slice(2);
// A short timeout is enough, because the checks hold however often the leader changes.
const { raft, records, record } = await startElector(1_500);

const lastRun = () => raft.metrics().schedules?.[0]?.lastRun;

function log(event: LogEntry['event'], tick: number, attempt: number, atMs = Date.now()): void {
  const entry: LogEntry = { event, instance: Number(instance), tick, attempt, atMs };
  appendFileSync(join(directory, 'log'), `${JSON.stringify(entry)}\n`);
}

let lastRecorded = 0;
setInterval(() => {
  const run = lastRun();
  if (run?.result !== 'succeeded' || run.scheduledAtMs === lastRecorded) return;
  lastRecorded = run.scheduledAtMs;
  log('recorded', run.scheduledAtMs, run.attempt);
}, 50).unref();

await schedule(
  raft,
  { name: 'tick', cron: '* * * * * *', catchUp: 1_000, maxAttempts: 9, record, runLeaseMs: 0 },
  async ({ scheduledAt, attempt }) => {
    const tick = scheduledAt.getTime();
    log('started', tick, attempt, lastRun()?.startedAtMs);
    // The test requests a fault by creating a file. The job checks for the file here, so the fault always
    // occurs in the middle of a run.
    for (const fault of ['SIGTERM', 'SIGKILL', 'SIGSTOP'] as const) {
      if (!existsSync(join(directory, fault))) continue;
      rmSync(join(directory, fault));
      log(fault, tick, attempt);
      process.kill(process.pid, fault);
    }
    await sleep(100);
    log('finished', tick, attempt);
  },
);
await raft.stop();
await records?.close();
