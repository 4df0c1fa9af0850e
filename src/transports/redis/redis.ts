/** @module raftbeat/redis */

import { setTimeout as delay } from 'node:timers/promises';
import { checkOption, RaftError } from '../../core/errors.ts';
import {
  type Broker,
  type BrokerListener,
  soleRecipient,
  subscribeWithTimeout,
  wellFormed,
} from '../broker/broker.ts';
import { BrokerBus } from '../broker/broker-bus.ts';
import type { BusSecretOptions } from '../broker/options.ts';
import { checkBusOptionNames } from '../broker/settings.ts';
import { BusTransport } from '../bus/bus.ts';
import type { BusMessage } from '../bus/bus-message.ts';
import type { RedisTransportClient, RedisTransportSubscriber } from './clients.ts';
import { RedisLink } from './link.ts';

export type { RedisTransportClient, RedisTransportSubscriber };

/** Options for {@link RedisTransport}. */
export interface RedisTransportOptions extends BusSecretOptions {
  /**
   * The `ioredis` client used for publishing. The transport never closes it.
   *
   * Set `socketTimeout: 5000`, or the client stays on a primary that has lost power, even after Sentinel has
   * replaced it. That option needs ioredis 5.4.1 or later. A `Cluster` needs `slotsRefreshInterval: 5000`
   * instead, and several startup nodes, because it reconnects only to those. Use this client only for raftbeat,
   * because `socketTimeout` can make your blocking commands hang, and your writes run twice.
   *
   * A Redis replica is rejected, because its messages would not reach other servers. If a failover demotes
   * the server later, the node warns with `CUT_OFF`, and you must reconnect this client.
   */
  readonly client: RedisTransportClient;

  /**
   * A second client that only raftbeat uses, such as `client.duplicate()`. The transport disconnects it if it
   * stops receiving messages, or a failover leaves it on a replica. Its `retryStrategy` must then reconnect
   * it, or it stays closed.
   *
   * Set `autoResubscribe: false`, so that the transport restores the subscriptions. If Redis refuses the
   * client's own attempt, ioredis 5 ends the process with an unhandled rejection.
   */
  readonly subscriber: RedisTransportSubscriber;

  /**
   * The channel prefix. Must be the same on every node and unique to the cluster: clusters that
   * share a prefix and node ids interfere with each other, unless their secrets differ.
   *
   * @default 'raftbeat'
   */
  readonly channel?: string;
}

/**
 * A transport over Redis pub/sub. Node ids need not be addresses. Each heartbeat is published once
 * for the whole cluster. On a single server, a request to a peer that is not subscribed fails
 * immediately. Nothing is stored in Redis, so it needs no persistence.
 *
 * It requires a `secret`, unless `NODE_ENV` is `development` or `test`.
 *
 * With `channel: 'billing'`, an ACL user needs `&billing:* +publish +subscribe +unsubscribe +hello +info +select`.
 * The last is only for a database number. A `Cluster` client also needs `+cluster|slots +cluster|info`.
 *
 * @example
 * ```ts
 * import { Redis } from 'ioredis';
 * import { secretsFromEnv } from 'raftbeat/env';
 * import { RedisTransport } from 'raftbeat/redis';
 *
 * const client = new Redis('redis://localhost', { socketTimeout: 5_000, autoResubscribe: false });
 * const subscriber = client.duplicate();
 * for (const redis of [client, subscriber]) redis.on('error', (error) => console.error(String(error)));
 * const transport = new RedisTransport({ client, subscriber, channel: 'billing', secret: secretsFromEnv() });
 * ```
 */
export class RedisTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor(options: RedisTransportOptions) {
    const { client, subscriber, channel = 'raftbeat' } = options;
    checkBusOptionNames('RedisTransport', options, ['client', 'subscriber', 'channel']);
    checkOption('client', typeof client?.publish === 'function', 'an ioredis client');
    const isOther = typeof subscriber?.subscribe === 'function' && (subscriber as unknown) !== client;
    checkOption('subscriber', isOther, 'a separate ioredis client, such as client.duplicate()');
    checkOption('channel', typeof channel === 'string' && channel !== '', 'a non-empty string', channel);
    super(new BrokerBus(new RedisBroker(client, subscriber, channel), options, channel));
  }
}

/**
 * Rejects a node-redis client, which has the same method names as ioredis but different signatures and
 * events. Such a client is recognized by its `pSubscribe` method, which ioredis does not spell in camel case.
 */
function rejectNodeRedis(option: string, client: { readonly status?: string }): void {
  if (client.status !== undefined || !('pSubscribe' in client)) return;
  throw new RaftError(
    'BAD_OPTION',
    `${option} is a node-redis client (the "redis" package), but RedisTransport requires ioredis. Install ioredis and pass new Redis(url), or keep node-redis and use PubSubTransport from raftbeat/pubsub on every node`,
  );
}

/** ioredis attaches the arguments of a refused login to its error, and an uncaught error prints its cause. */
function rethrowWithoutPassword(error: RaftError): never {
  const { command } = Object(error.cause);
  if (['auth', 'hello'].includes(command?.name)) command.args = [];
  throw error;
}

class RedisBroker implements Broker {
  readonly echoes = 'probes';
  readonly #client: RedisTransportClient;
  readonly #subscriber: RedisTransportSubscriber;
  readonly #channel: string;
  #channels: readonly string[] = [];
  #onUndeliverable: (ip: string) => void = () => {};
  #listen: (channel: string, message: string) => void = () => {};
  #link: RedisLink | null = null;

  constructor(client: RedisTransportClient, subscriber: RedisTransportSubscriber, channel: string) {
    this.#client = client;
    this.#subscriber = subscriber;
    this.#channel = channel;
  }

  async open(local: string, listener: BrokerListener): Promise<void> {
    rejectNodeRedis('client', this.#client);
    rejectNodeRedis('subscriber', this.#subscriber);
    this.#onUndeliverable = listener.onUndeliverable;
    const channels = [this.#channelOf(local), `${this.#channel}:all`] as const;
    const link = new RedisLink(this.#client, this.#subscriber, channels, listener);
    this.#link = link;
    this.#channels = channels;
    this.#listen = (channel, message) => {
      if (message === link.probe) link.onEcho();
      else if (this.#channels.includes(channel)) listener.onText(message);
    };
    this.#subscriber.on('message', this.#listen);
    await subscribeWithTimeout(
      async (timeout) => {
        // Wait for the ready check of ioredis. If SUBSCRIBE were sent first, the check would fail and ioredis
        // would drop the subscription.
        while (this.#subscriber.status === 'connect') await delay(10, undefined, { signal: timeout });
        await this.#subscriber.subscribe(...this.#channels);
        await link.verify();
      },
      () => this.close(),
    ).catch(rethrowWithoutPassword);
    link.watch();
  }

  publish(text: string, message: BusMessage): void {
    const sole = soleRecipient(message);
    const published = this.#publish(sole === null ? `${this.#channel}:all` : this.#channelOf(sole), text);
    if (sole !== null) void published.then((isDelivered) => isDelivered || this.#onUndeliverable(sole));
  }

  async close(): Promise<void> {
    this.#link?.stop();
    this.#subscriber.off('message', this.#listen);
    // Not awaited, so that an unresponsive broker cannot block shutdown.
    this.#subscriber.unsubscribe(...this.#channels).catch(() => {});
  }

  #channelOf(ip: string): string {
    return `${this.#channel}:to:${wellFormed(ip)}`;
  }

  /**
   * Publishes a message, and returns whether it may have been delivered. The client's offline queue is
   * bypassed, because it would deliver stale messages.
   */
  async #publish(channel: string, text: string): Promise<boolean> {
    if (this.#client.status !== 'ready') return false;
    const count = await this.#client.publish(channel, text).catch(() => null);
    return count !== null && (count > 0 || !this.#link?.countsAll);
  }
}
