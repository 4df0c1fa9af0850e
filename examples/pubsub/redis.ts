// Leader election over Redis pub/sub, with node-redis 5. Start it three times, as a, b and c:
// RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a npx tsx examples/pubsub/redis.ts
import { fromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';
import { createClient } from 'redis';

const { BUS_URL: url = 'redis://127.0.0.1' } = process.env;
const topic = 'billing-raft';

// An offline queue would deliver stale messages after an outage. Without pings, the subscriber never writes, and
// can miss that a proxy has dropped its connection.
const options = { url, disableOfflineQueue: true, pingInterval: 1_000 };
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
