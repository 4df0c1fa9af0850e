// Leader election over Redis pub/sub, with node-redis 5. Start it three times, as a, b and c:
// RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a npx tsx examples/pubsub/redis.ts
import { fromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';
import { createClient } from 'redis';

const { BUS_URL: url = 'redis://127.0.0.1' } = process.env;
const topic = 'billing-raft';

// If a firewall silently drops an open connection's packets, node-redis waits for TCP to give up.
const options = {
  url,
  disableOfflineQueue: true, // a queue would deliver stale messages after an outage
  pingInterval: 1_000, // or the subscriber can miss that a proxy has dropped its connection
  socket: { socketTimeout: 5_000, reconnectStrategy: 500 }, // for a handshake that is never answered
};
const client = await createClient(options).on('error', console.error).connect();
const subscriber = await client.duplicate().on('error', console.error).connect();
const transport = new PubSubTransport({
  publish: (text) => client.publish(topic, text),
  async subscribe(onMessage) {
    await subscriber.subscribe(topic, onMessage);
    return () => subscriber.unsubscribe(topic, onMessage);
  },
});

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
