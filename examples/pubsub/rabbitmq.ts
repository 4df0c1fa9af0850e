// Leader election over RabbitMQ, with amqplib 2. Start it three times, as a, b and c:
// NODE_ENV=development RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a node examples/pubsub/rabbitmq.ts
import { type Channel, type ChannelModel, connect } from 'amqplib';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';

const url = URL.parse(process.env['BUS_URL'] ?? 'amqp://127.0.0.1');
if (url?.protocol !== 'amqp:' && url?.protocol !== 'amqps:')
  throw new Error('BUS_URL must be a valid amqp:// or amqps:// URL');
if (url.searchParams.has('ssl') || url.searchParams.has('tls'))
  throw new Error('BUS_URL must not have an ssl or tls parameter; for TLS, use amqps://');
url.searchParams.set('heartbeat', '5'); // seconds; detects a dead connection
const topic = 'billing-raft';

let channel: Channel | undefined;
let alarm: string | undefined;
const transport = new PubSubTransport({
  secret: secretsFromEnv(), // set the same RAFTBEAT_SECRET on every node
  publish(text) {
    // During a memory or disk alarm, RabbitMQ stops reading, and stale messages would pile up.
    if (alarm) throw new Error(`RabbitMQ has blocked the connection: ${alarm}`);
    channel?.publish('amq.direct', topic, Buffer.from(text));
  },
  async subscribe(onMessage) {
    // This runs again after each reconnect. Each node has its own queue, so it receives every message.
    async function setup(model: ChannelModel): Promise<void> {
      alarm = undefined;
      model.on('blocked', (reason) => (alarm = reason)).on('unblocked', () => (alarm = undefined));
      channel = (await model.createChannel()).on('error', console.error);
      // amqplib recovers only a lost connection, so close the connection of a failed channel or consumer.
      const reconnect = () => setImmediate(() => model.close().catch(console.error));
      channel.on('error', reconnect);
      const { queue } = await channel.assertQueue('', { exclusive: true });
      await channel.bindQueue(queue, 'amq.direct', topic);
      await channel.consume(queue, (message) => (message ? onMessage(message.content) : reconnect()), {
        noAck: true,
      });
    }
    const connection = await connect(url.href, {
      noDelay: true,
      timeout: 5_000, // for a handshake that is never answered
      recovery: { setup, maxDelay: 1_000, initialMaxRetries: 0 },
    });
    connection.on('error', console.error);
    // Close the channel first, or the last message is lost.
    return () => channel?.close().finally(() => connection.close());
  },
});

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
