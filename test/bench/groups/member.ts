/** A `RaftHost` with HTTP and a file store. */
import { once } from 'node:events';
import { FileGroupStore } from 'raftbeat/file';
import { RaftHost } from 'raftbeat/host';
import { HttpTransport } from 'raftbeat/http';
import { serve } from '../../support/worker.ts';
import { nowMs } from '../failover/watch.ts';

const [ip = '', ips = '', directory = '', count = '0', hasJobs] = process.argv.slice(2);
let messages = 0;

class CountingTransport extends HttpTransport {
  override request(...args: Parameters<HttpTransport['request']>): Promise<unknown> {
    messages++;
    return super.request(...args);
  }
}

const host = new RaftHost({
  ip,
  members: ips.split(','),
  transport: new CountingTransport(),
  store: new FileGroupStore(`${directory}/${ip.replace(':', '-')}`),
});
host.on('error', (error) => {
  console.error(`${ip}: ${error.message}`);
  process.exit(1);
});
/** The number of groups that each host leads, as seen from this host. */
const led = new Map<string, number>();
let leaderless = Number(count);
let allLedAt = Number.NaN;
/**
 * Updates the number of groups that a host leads. The counts come from events, because polling would wake
 * idle groups.
 */
const counts = (ip: string, by: number): void => {
  led.set(ip, (led.get(ip) ?? 0) + by);
  leaderless -= by;
  if (leaderless === 0) allLedAt = nowMs();
};
host.on('leaderLost', (_, { leader }) => counts(leader.ip, -1));
host.on('makeLeader', (_, { leader }) => counts(leader.ip, 1));

const calls = {
  /** Joins all groups. */
  start: async (): Promise<void> => {
    for (let at = 0; at < Number(count); at++) {
      const group = host.group(`tenant-${at}`);
      if (hasJobs === 'true') void group.whileLeader(({ signal }) => once(signal, 'abort'));
    }
    await host.start();
  },
  /** Returns how many groups each host leads, and the time since which every group has had a leader. */
  look: async () => ({ led: Object.fromEntries(led), allLedAt: leaderless === 0 ? allLedAt : null }),
  /** Counts the groups in which this host holds the lease. */
  leads: async () => host.groups.filter((group) => group.isLeader()).length,
  messages: async () => messages,
  heapBytes: async () => {
    globalThis.gc?.();
    return process.memoryUsage().heapUsed;
  },
};

export type HostCalls = typeof calls;

serve(calls, directory);
