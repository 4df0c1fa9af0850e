// Leader election over Redis pub/sub, with node-redis 5. Start it three times, as a, b and c:
// NODE_ENV=development RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a node examples/pubsub/redis.ts
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';
import { createClient } from 'redis';

const url = URL.parse(process.env['BUS_URL'] ?? 'redis://127.0.0.1');
if (url?.protocol !== 'redis:' && url?.protocol !== 'rediss:')
  throw new Error('BUS_URL must be a valid redis:// or rediss:// URL');
if (url.searchParams.has('ssl') || url.searchParams.has('tls'))
  throw new Error('BUS_URL must not have an ssl or tls parameter; for TLS, use rediss://');
const topic = 'billing-raft';

const options = {
  url: url.href,
  disableOfflineQueue: true, // a queue would deliver stale messages after an outage
  pingInterval: 1_000, // or the subscriber can miss that a proxy has dropped its connection
  socket: { socketTimeout: 5_000, reconnectStrategy: 500 }, // for a silent connection or handshake
};
const client = await createClient(options).on('error', console.error).connect();
const subscriber = await client.duplicate().on('error', console.error).connect();
let waitingSince: number | undefined;
const transport = new PubSubTransport({
  secret: secretsFromEnv(), // set the same RAFTBEAT_SECRET on every node
  publish(text) {
    // Every write restarts socketTimeout, so stop writing to a connection that does not answer.
    waitingSince ??= performance.now();
    if (performance.now() - waitingSince > 2_000) throw new Error('Redis has not answered for 2 s');
    return client.publish(topic, text).finally(() => (waitingSince = undefined));
  },
  async subscribe(onMessage) {
    await subscriber.subscribe(topic, onMessage);
    return () => subscriber.unsubscribe(topic, onMessage);
  },
});

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
