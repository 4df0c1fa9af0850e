// Finds nodes whose addresses can change. `find` is your own function, or `bySrv`, `byAddress` or `byFile`.
// The transport asks for the address on every request. An outdated one is safe, because a node rejects
// requests that are meant for another id. It needs a secret even in development, because a lookup could
// return a remote address:
//
//   NODE_ENV=development RAFTBEAT_SECRET=$(openssl rand -hex 32) node examples/recipes/discovery.ts
import { Discovery } from 'raftbeat/discovery';
import { fromEnv } from 'raftbeat/env';

// In Kubernetes, use bySrv('_raft._tcp.billing.default.svc.cluster.local').
const discovery = new Discovery({
  find: async () => [{ ip: 'billing-0', address: '127.0.0.1:7001' }],
});
const members = await discovery.members(1); // waits for exactly this many
const raft = fromEnv({ ip: 'billing-0', members, http: { address: discovery.address } });
await raft.start();
console.log('the leader is', (await raft.waitForLeader()).ip);
// With `registry: true`, a service can add the nodes that it discovers:
// await Promise.all([follow(raft, discovery), raft.whileLeader(job)]);
await raft.stop();
discovery.close();
