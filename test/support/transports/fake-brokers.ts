import { EventEmitter } from 'node:events';
import type { Transport } from 'raftbeat';
import { NatsTransport, type NatsTransportConnection } from 'raftbeat/nats';
import { RedisTransport } from 'raftbeat/redis';
import type { BusSecretOptions } from '../../../src/transports/broker/options.ts';
import type { OnMessage, Topic } from './topic.ts';

/** A transport whose fake client sends every message to all subscribers of a `Topic`. */
export interface FakeBroker {
  readonly name: string;
  /** The subject or channel that a signature covers. */
  readonly scope: string;
  readonly transportOn: (topic: Topic, options: BusSecretOptions) => Transport;
}

export const FAKE_BROKERS: readonly FakeBroker[] = [
  { name: 'PubSubTransport', scope: '', transportOn: (topic, options) => topic.transport(options) },
  { name: 'RedisTransport', scope: 'billing', transportOn: redisOn },
  { name: 'NatsTransport', scope: 'billing', transportOn: natsOn },
];

function publishOn(topic: Topic, text: string): void {
  topic.published.push(text);
  topic.inject(text);
}

function redisOn(topic: Topic, options: BusSecretOptions): Transport {
  const onMessage: OnMessage = (text) => void subscriber.emit('message', 'billing:all', text);
  const subscriber = Object.assign(new EventEmitter(), {
    subscribe: async () => topic.subscribers.add(onMessage),
    unsubscribe: async () => topic.subscribers.delete(onMessage),
  });
  async function publish(_channel: string, text: string): Promise<number> {
    const isProbe = !text.startsWith('{');
    if (isProbe) onMessage(text);
    else publishOn(topic, text);
    return 1;
  }
  return new RedisTransport({
    client: { status: 'ready', publish },
    subscriber,
    channel: 'billing',
    ...options,
  });
}

function natsOn(topic: Topic, options: BusSecretOptions): Transport {
  const connection: NatsTransportConnection = {
    publish: (_subject, text) => publishOn(topic, text),
    subscribe(subject, { callback }) {
      const onMessage: OnMessage = (text) => callback(null, { subject, string: () => String(text) });
      if (subject === 'billing.all') topic.subscribers.add(onMessage);
      return { unsubscribe: () => topic.subscribers.delete(onMessage) };
    },
    flush: async () => {},
  };
  return new NatsTransport({ connection, subject: 'billing', ...options });
}
