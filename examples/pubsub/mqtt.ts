// Leader election over MQTT, with mqtt.js 5. Start it three times, as a, b and c:
// RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a npx tsx examples/pubsub/mqtt.ts
import mqtt from 'mqtt';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';

const url = URL.parse(process.env['BUS_URL'] ?? 'mqtt://127.0.0.1')?.href ?? '';
// mqtt.js can print the password of a malformed URL, and ignores ?ssl=true.
const isWellFormed = /^(mqtts?|mqtt\+unix|wss?|tcp|ssl|tls):\/\/([^/?#]*@)?[^@,]+$/.test(url);
const wouldSkipTls = /^(mqtt|ws|tcp):.*\?(.*&)?(ssl|tls)(?!=false)/i.test(url);
if (!isWellFormed || wouldSkipTls)
  throw new Error('BUS_URL must be mqtt[s]://[user:password@]host[:port], with the password percent-encoded');
const topic = 'billing-raft';

const client = await mqtt.connectAsync(url, {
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
