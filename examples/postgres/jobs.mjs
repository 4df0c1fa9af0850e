import { setTimeout as sleep } from 'node:timers/promises';

export function runJobs(jobs, { poll, sendReport }) {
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
    timeoutMs: 3_600_000,
    retryDelaysMs: [60_000, 600_000],
  };
  jobs.schedule(nightly, sendReport);
  return jobs.whileLeader(poller);
}
