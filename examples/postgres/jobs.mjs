import { setTimeout as sleep } from 'node:timers/promises';
import { schedule } from 'raftbeat/schedule';

export function runJobs(raft, record, { poll, sendReport }) {
  async function poller({ signal, fencingToken }) {
    while (!signal.aborted) {
      await poll(fencingToken);
      await sleep(1000, undefined, { signal });
    }
  }
  const nightly = {
    name: 'report',
    cron: '0 3 * * *',
    timeZone: 'UTC',
    runLeaseMs: 60_000,
    timeoutMs: 3_600_000,
    retryDelaysMs: [60_000, 600_000],
  };
  return Promise.all([
    raft.whileLeader(poller, { retry: true }),
    schedule(raft, { ...nightly, record }, sendReport),
  ]);
}
