// Leader election over MQTT, with mqtt.js 5. Start it three times, as a, b and c:
// NODE_ENV=development RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a node examples/pubsub/mqtt.ts
import mqtt from 'mqtt';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';

const url = URL.parse(process.env['BUS_URL'] ?? 'mqtt://127.0.0.1');
if (!url || !['mqtt:', 'mqtts:', 'ws:', 'wss:', 'tcp:', 'ssl:', 'tls:'].includes(url.protocol))
  throw new Error('BUS_URL must be a valid mqtt:// or mqtts:// URL');
if (url.searchParams.has('ssl') || url.searchParams.has('tls'))
  throw new Error('BUS_URL must not have an ssl or tls parameter; for TLS, use mqtts://');
const topic = 'billing-raft';

const client = await mqtt.connectAsync(url.href, {
  queueQoSZero: false, // no offline queue
  reconnectOnConnackError: true, // or one refused login ends all reconnects
  keepalive: 5, // seconds; detects a dead connection
  connectTimeout: 5_000, // for a handshake that is never answered
});
client.on('error', console.error);
const transport = new PubSubTransport({
  secret: secretsFromEnv(), // set the same RAFTBEAT_SECRET on every node
  publish: (text) => client.publishAsync(topic, text),
  async subscribe(onMessage) {
    const listener = (from: string, body: Buffer) => from === topic && onMessage(body);
    await client.subscribeAsync(topic);
    client.on('message', listener);
    return () => client.off('message', listener).unsubscribeAsync(topic);
  },
});

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
