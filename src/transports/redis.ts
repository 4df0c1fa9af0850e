/** @module raftbeat/redis */

import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { checkOption, RaftError } from '../core/errors.js';
import { checkUnknownOptions } from '../runtime/options/unknown-options.js';
import { reasonOf } from '../runtime/reason.js';
import { tryParseJson } from '../wire/parse-json.js';
import { soleRecipient, subscribeWithTimeout, wellFormed, withTimeout } from './shared/broker.js';
import { type Bus, type BusListener, type BusMessage, BusTransport } from './shared/bus.js';

/**
 * How often a node publishes a probe message to itself, in ms. The subscriber reconnects after
 * `MAX_LOST_ECHOES` probes in a row are lost.
 */
const ECHO_MS = 500;
const MAX_LOST_ECHOES = 3;
/** How long startup waits for the first probe, in ms. */
const FIRST_ECHO_MS = 3_000;

/** Options for {@link RedisTransport}. */
export interface RedisTransportOptions {
  /**
   * The `ioredis` client used for publishing, connected to a single server or a Redis Cluster. It
   * can be shared, and the transport never closes it. Set its `socketTimeout` so that it detects
   * half-open connections. A Redis replica is rejected, because its messages would not reach other servers.
   */
  readonly client: RedisTransportClient;

  /**
   * A dedicated client for subscribing, such as `client.duplicate()`. The transport never closes
   * it, but forces a reconnect if the client stops receiving messages.
   */
  readonly subscriber: RedisTransportSubscriber;

  /**
   * The channel prefix. Must be the same on every node and unique to the cluster: clusters that
   * share a prefix and node ids interfere with each other.
   *
   * @default 'raftbeat'
   */
  readonly channel?: string;
}

/** The subset of an `ioredis` client needed for publishing. */
export interface RedisTransportClient {
  readonly status: string;
  publish(channel: string, message: string): Promise<number>;
  call?(command: string): Promise<unknown>;
}

/** The subset of an `ioredis` client needed for subscribing. */
export interface RedisTransportSubscriber {
  readonly status?: string;
  disconnect?(reconnect?: boolean): void;
  subscribe(...channels: string[]): Promise<unknown>;
  unsubscribe(...channels: string[]): Promise<unknown>;
  on(event: 'message', listener: (channel: string, message: string) => void): unknown;
  off(event: 'message', listener: (channel: string, message: string) => void): unknown;
}

/**
 * A transport over Redis pub/sub. Node ids need not be addresses. Each heartbeat is published once
 * for the whole cluster. On a single server, a request to a peer that is not subscribed fails
 * immediately. Nothing is stored in Redis, so it needs no persistence.
 *
 * Anyone who can publish to these channels can act as a cluster member, so restrict them with Redis
 * ACLs.
 *
 * @example
 * ```ts
 * import { Redis } from 'ioredis';
 * import { RedisTransport } from 'raftbeat/redis';
 *
 * const client = new Redis('redis://localhost');
 * const subscriber = client.duplicate();
 * const transport = new RedisTransport({ client, subscriber, channel: 'billing' });
 * ```
 */
export class RedisTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor({ client, subscriber, channel = 'raftbeat', ...unknown }: RedisTransportOptions) {
    checkUnknownOptions('RedisTransport', unknown);
    checkOption('client', typeof client?.publish === 'function', 'an ioredis client');
    const isOther = typeof subscriber?.subscribe === 'function' && (subscriber as unknown) !== client;
    checkOption('subscriber', isOther, 'a separate ioredis client, such as client.duplicate()');
    checkOption('channel', typeof channel === 'string' && channel !== '', 'a non-empty string', channel);
    super(new RedisBus(client, subscriber, channel));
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

/**
 * Creates the error for a probe message that never reached the subscriber.
 *
 * @param cause why publishing failed, if it did
 */
function noEcho(cause: unknown): RaftError {
  if (cause !== undefined)
    return new RaftError('BAD_OPTION', `client cannot publish: ${reasonOf(cause)}`, { cause });
  return new RaftError(
    'BAD_OPTION',
    'subscriber did not receive the test message that client published; connect both to the same server',
  );
}

class RedisBus implements Bus {
  readonly #client: RedisTransportClient;
  readonly #subscriber: RedisTransportSubscriber;
  readonly #channel: string;
  /** The probe that this node publishes to itself to verify its subscription. */
  readonly #echo = randomUUID();
  #channels: readonly string[] = [];
  #onUndeliverable: (ip: string) => void = () => {};
  #listen: (channel: string, message: string) => void = () => {};
  #isEchoed = false;
  /** The number of consecutive probes that were published but not received. */
  #lostEchoes = 0;
  #echoes: NodeJS.Timeout | undefined;
  #failed: BusListener['failed'] = () => {};
  /**
   * Whether the count that PUBLISH returns includes every subscriber. The count omits subscribers on Redis
   * replicas and on other Redis Cluster nodes.
   */
  #countsAll = false;

  constructor(client: RedisTransportClient, subscriber: RedisTransportSubscriber, channel: string) {
    this.#client = client;
    this.#subscriber = subscriber;
    this.#channel = channel;
  }

  async open(local: string, { onMessage, onUndeliverable, failed }: BusListener): Promise<void> {
    rejectNodeRedis('client', this.#client);
    rejectNodeRedis('subscriber', this.#subscriber);
    this.#onUndeliverable = onUndeliverable;
    this.#failed = failed;
    this.#channels = [this.#channelOf(local), `${this.#channel}:all`];
    this.#listen = (channel, message) => {
      if (message === this.#echo) this.#isEchoed = true;
      else if (this.#channels.includes(channel)) onMessage(tryParseJson(message));
    };
    this.#subscriber.on('message', this.#listen);
    await subscribeWithTimeout(
      async (timeout) => {
        // Wait for the ready check of ioredis. If SUBSCRIBE were sent first, the check would fail and ioredis
        // would drop the subscription.
        while (this.#subscriber.status === 'connect') await delay(10, undefined, { signal: timeout });
        await this.#subscriber.subscribe(...this.#channels);
        await this.#verifyDelivery();
      },
      () => this.close(),
    );
    this.#echoes = setInterval(() => void this.#checkSubscription(), ECHO_MS);
  }

  send(message: BusMessage): void {
    const text = JSON.stringify(message);
    const sole = soleRecipient(message);
    const published = this.#publish(sole === null ? `${this.#channel}:all` : this.#channelOf(sole), text);
    if (sole !== null) void published.then((isDelivered) => isDelivered || this.#onUndeliverable(sole));
  }

  async close(): Promise<void> {
    clearInterval(this.#echoes);
    this.#subscriber.off('message', this.#listen);
    // Not awaited, so that an unresponsive broker cannot block shutdown.
    this.#subscriber.unsubscribe(...this.#channels).catch(() => {});
  }

  #channelOf(ip: string): string {
    return `${this.#channel}:to:${wellFormed(ip)}`;
  }

  /** Checks that published messages reach the subscribers. @throws RaftError `BAD_OPTION` if they do not */
  async #verifyDelivery(): Promise<void> {
    const server = JSON.stringify((await this.#client.call?.('HELLO').catch(() => null)) ?? null);
    if (/"role"[,:]"replica"/.test(server))
      throw new RaftError('BAD_OPTION', 'client must be connected to the Redis primary, not a replica');
    const count = await withTimeout(FIRST_ECHO_MS, (timeout) => this.#publishUntilEchoed(timeout));
    this.#countsAll = count > 0 && !/"mode"[,:]"cluster"/.test(server);
  }

  /**
   * Publishes the probe repeatedly until the subscriber receives it. Returns the number of subscribers that
   * the last PUBLISH reported.
   */
  async #publishUntilEchoed(timeout: AbortSignal): Promise<number> {
    let count = 0;
    let publishError: unknown;
    for (this.#isEchoed = false; !this.#isEchoed; await delay(10)) {
      if (timeout.aborted) throw noEcho(publishError);
      try {
        count = await this.#client.publish(this.#channels[0] ?? '', this.#echo);
        publishError = undefined;
      } catch (error) {
        publishError = error;
      }
    }
    return count;
  }

  /**
   * Reconnects a subscriber that misses its probes. A subscriber only reads, so a half-open connection could
   * go unnoticed for hours.
   */
  async #checkSubscription(): Promise<void> {
    const { status = 'ready' } = this.#subscriber;
    if (status === 'end' || this.#client.status === 'end') {
      clearInterval(this.#echoes);
      this.#failed(
        new RaftError('UNREACHABLE', 'a Redis client is permanently closed; check its retryStrategy'),
      );
    }
    if (this.#isEchoed || status !== 'ready') this.#lostEchoes = 0;
    if (this.#lostEchoes === MAX_LOST_ECHOES) {
      this.#lostEchoes = 0;
      this.#subscriber.disconnect?.(true);
    }
    this.#isEchoed = false;
    if (this.#client.status !== 'ready') return;
    await this.#client.publish(this.#channels[0] ?? '', this.#echo).then(
      () => this.#lostEchoes++,
      () => {},
    );
  }

  /**
   * Publishes a message, and returns whether it may have been delivered. The client's offline queue is
   * bypassed, because it would deliver stale messages.
   */
  async #publish(channel: string, text: string): Promise<boolean> {
    if (this.#client.status !== 'ready') return false;
    const count = await this.#client.publish(channel, text).catch(() => null);
    return count !== null && (count > 0 || !this.#countsAll);
  }
}
