/** Runs several nodes of a cluster in one process. */
import { type Member, RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { serve } from '../../support/worker.ts';

const [ips = '', members = '[]', directory = ''] = process.argv.slice(2);
let beats = 0;

/** Counts acknowledged heartbeats. */
class CountingTransport extends HttpTransport {
  override async request(...args: Parameters<HttpTransport['request']>): Promise<unknown> {
    const answer = await super.request(...args);
    if (args[1].type === 'beat') beats++;
    return answer;
  }
}

// This is a new in-memory cluster, so it can bootstrap immediately.
const nodes = ips.split(',').map(
  (ip) =>
    new RaftNode({
      ip,
      members: JSON.parse(members) as readonly Member[],
      transport: new CountingTransport(),
      bootstrap: true,
    }),
);

const calls = {
  start: async () => {
    await Promise.all(nodes.map((node) => node.start()));
  },
  knowsLeader: async () => {
    await Promise.all(nodes.map((node) => node.waitForLeader()));
  },
  leads: async () => nodes.some((node) => node.isLeader()),
  beats: async () => beats,
};

export type PeersCalls = typeof calls;
serve(calls, directory);
