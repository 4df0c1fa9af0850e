/** @module raftbeat/redis */

import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { checkOption, RaftError } from '../core/errors.js';
import { reasonOf } from '../runtime/reason.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { parsed } from '../wire/parse-json.js';
import { soleRecipient, subscribed, wellFormed } from './shared/broker.js';
import { type Bus, type BusListener, type BusMessage, BusTransport } from './shared/bus.js';

/** How often a peer publishes a message to itself, in ms, and how many of them in a row may be lost before it reconnects. */
const ECHO_MS = 500;
const MAX_LOST_ECHOES = 3;
/** How long to wait for the first of these messages, in ms. */
const WAY_MS = 3_000;

/** The options of a {@link RedisTransport}. */
export interface RedisTransportOptions {
  /**
   * The client of `ioredis` that publishes, to a single server or a Redis Cluster. Others may use it, too. It is never closed.
   * Give it a `socketTimeout`, so that it notices a connection that died silently.
   */
  readonly client: RedisTransportClient;

  /**
   * The client that subscribes, such as `client.duplicate()`; for this transport alone. The transport does not close it, but makes it
   * reconnect when it no longer receives anything.
   */
  readonly subscriber: RedisTransportSubscriber;

  /**
   * The beginning of the names of all channels: the same for all members, and another one for each cluster. Two clusters whose
   * members have the same names disturb each other on one channel.
   *
   * @default 'raftbeat'
   */
  readonly channel?: string;
}

/** The part of a client of `ioredis` that publishes. */
export interface RedisTransportClient {
  readonly status: string;
  publish(channel: string, message: string): Promise<number>;
  call?(command: string): Promise<unknown>;
}

/** The part of a client of `ioredis` that subscribes. */
export interface RedisTransportSubscriber {
  readonly status?: string;
  disconnect?(reconnect?: boolean): void;
  subscribe(...channels: string[]): Promise<unknown>;
  unsubscribe(...channels: string[]): Promise<unknown>;
  on(event: 'message', listener: (channel: string, message: string) => void): unknown;
  off(event: 'message', listener: (channel: string, message: string) => void): unknown;
}

/**
 * Carries requests over Redis, by publish and subscribe. A peer can have any name. Each beat is published once for all members. If nobody
 * listens under a peer's name, the sender learns so at once. Redis stores nothing, so it may lose its data. The danger: anybody who may
 * publish to these channels can act as a member. Restrict that by the users of the server.
 */
export class RedisTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor({ client, subscriber, channel = 'raftbeat', ...unknown }: RedisTransportOptions) {
    checkUnknownOptions('RedisTransport', unknown);
    checkOption('client', typeof client?.publish === 'function', 'a client of ioredis');
    const isOther = typeof subscriber?.subscribe === 'function' && (subscriber as unknown) !== client;
    checkOption('subscriber', isOther, 'another client of ioredis');
    checkOption('channel', typeof channel === 'string' && channel !== '', 'a name', channel);
    super(new RedisBus(client, subscriber, channel));
  }
}

/** node-redis has the same method names as ioredis, but other signatures and events. Only node-redis spells `pSubscribe` in camel case. */
function rejectNodeRedis(option: string, client: { readonly status?: string }): void {
  if (client.status !== undefined || !('pSubscribe' in client)) return;
  throw new RaftError(
    'BAD_OPTION',
    `${option} is a node-redis client (the "redis" package), but RedisTransport requires ioredis. Install ioredis and pass new Redis(url)`,
  );
}

/** @param cause why publishing failed, if it did */
function noEcho(cause: unknown): RaftError {
  if (cause !== undefined)
    return new RaftError('BAD_OPTION', `client cannot publish: ${reasonOf(cause)}`, { cause });
  return new RaftError(
    'BAD_OPTION',
    'subscriber: expected to receive what client publishes, got nothing; connect both to the same server',
  );
}

class RedisBus implements Bus {
  readonly #client: RedisTransportClient;
  readonly #subscriber: RedisTransportSubscriber;
  readonly #channel: string;
  /** The message that this peer publishes to itself, to check that it still receives anything. */
  readonly #echo = randomUUID();
  #channels: readonly string[] = [];
  #unheard: (ip: string) => void = () => {};
  #listen: (channel: string, message: string) => void = () => {};
  #isEchoed = false;
  /** How many of these messages in a row were published and not received. */
  #lostEchoes = 0;
  #echoes: NodeJS.Timeout | undefined;
  #failed: BusListener['failed'] = () => {};
  /** Whether the server knows all subscribers. It does not know those at other servers of a cluster, or at a replica. */
  #countsAll = false;

  constructor(client: RedisTransportClient, subscriber: RedisTransportSubscriber, channel: string) {
    this.#client = client;
    this.#subscriber = subscriber;
    this.#channel = channel;
  }

  async open(local: string, { heard, unheard, failed }: BusListener): Promise<void> {
    rejectNodeRedis('client', this.#client);
    rejectNodeRedis('subscriber', this.#subscriber);
    this.#unheard = unheard;
    this.#failed = failed;
    this.#channels = [this.#channelOf(local), `${this.#channel}:all`];
    this.#listen = (channel, message) => {
      if (message === this.#echo) this.#isEchoed = true;
      else if (this.#channels.includes(channel)) heard(parsed(message));
    };
    this.#subscriber.on('message', this.#listen);
    await subscribed(
      async () => {
        await this.#subscriber.subscribe(...this.#channels);
        await this.#findWay();
      },
      () => this.close(),
    );
    this.#echoes = setInterval(() => void this.#checkHearing(), ECHO_MS);
  }

  send(message: BusMessage): void {
    const text = JSON.stringify(message);
    const sole = soleRecipient(message);
    const published = this.#publish(sole === null ? `${this.#channel}:all` : this.#channelOf(sole), text);
    if (sole !== null) void published.then((isHeard) => isHeard || this.#unheard(sole));
  }

  async close(): Promise<void> {
    clearInterval(this.#echoes);
    this.#subscriber.off('message', this.#listen);
    // Do not wait: the broker may not answer.
    this.#subscriber.unsubscribe(...this.#channels).catch(() => {});
  }

  #channelOf(ip: string): string {
    return `${this.#channel}:to:${wellFormed(ip)}`;
  }

  /** Checks that published messages reach the subscribers. @throws RaftError `BAD_OPTION` if they do not */
  async #findWay(): Promise<void> {
    const server = JSON.stringify((await this.#client.call?.('HELLO').catch(() => null)) ?? null);
    if (/"role"[,:]"replica"/.test(server))
      throw new RaftError('BAD_OPTION', 'client: expected one of the primary server, got one of a replica');
    this.#isEchoed = false;
    let count = 0;
    let publishError: unknown;
    for (const end = performance.now() + WAY_MS; !this.#isEchoed; await delay(10)) {
      if (performance.now() > end) throw noEcho(publishError);
      try {
        count = await this.#client.publish(this.#channels[0] ?? '', this.#echo);
        publishError = undefined;
      } catch (error) {
        publishError = error;
      }
    }
    this.#countsAll = count > 0 && !/"mode"[,:]"cluster"/.test(server);
  }

  /** Reconnects the subscriber if it receives nothing: it would not notice for hours that its connection has died. */
  async #checkHearing(): Promise<void> {
    const { status = 'ready' } = this.#subscriber;
    if (status === 'end' || this.#client.status === 'end') {
      clearInterval(this.#echoes);
      this.#failed(
        new RaftError('UNREACHABLE', 'a client of Redis is closed for good: see its retryStrategy'),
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

  /** Returns whether anybody may have received it. Without a connection the message is dropped: later it would be out of date. */
  async #publish(channel: string, text: string): Promise<boolean> {
    if (this.#client.status !== 'ready') return false;
    const count = await this.#client.publish(channel, text).catch(() => null);
    return count !== null && (count > 0 || !this.#countsAll);
  }
}
