import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftError } from '../../core/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { type BrokerListener, withTimeout } from '../broker/broker.ts';
import type { RedisTransportClient, RedisTransportSubscriber } from './clients.ts';

/**
 * How often a node publishes a probe message to itself, in ms. The subscriber reconnects after
 * `MAX_LOST_ECHOES` probes in a row are lost.
 */
const ECHO_MS = 500;
const MAX_LOST_ECHOES = 3;
/** A connection that is still being set up needs several round trips, so it gets more time. */
const MAX_LOST_ECHOES_IN_SETUP = 10;
/** How long startup waits for the first probe, in ms. */
const FIRST_ECHO_MS = 3_000;
const ROLE_CHECK_MS = 5_000;

const CLOSED = "This node's link to the bus is down, because a Redis client is closed";
const DEMOTED =
  "This node's link to the bus ends at a Redis replica, so its messages do not reach nodes on other servers. Reconnect its client to the primary";

type Channels = readonly [own: string, broadcast: string];

/** Checks that a node's two Redis connections work, from one start to the next stop. */
export class RedisLink {
  /** The message that this node publishes to itself. */
  readonly probe: string = randomUUID();
  readonly #client: RedisTransportClient;
  readonly #subscriber: RedisTransportSubscriber;
  readonly #channels: Channels;
  readonly #listener: BrokerListener;
  readonly #timers: NodeJS.Timeout[] = [];
  #isEchoed = false;
  /** The number of consecutive checks at which Redis had confirmed a probe, but none had arrived. */
  #lostEchoes = 0;
  /** The subscriber's status at the last check. The count restarts when it changes. */
  #lastStatus = 'ready';
  /** The number of subscribers that PUBLISH reported for the latest probe, once it has replied. */
  #probeCount: number | null = null;
  /** Whether PUBLISH counts the subscriber: `never` if it did not at startup, and `lost` after a failover. */
  #counting: 'yes' | 'lost' | 'never' = 'never';
  /** Whether a SUBSCRIBE has failed since the last echo. */
  #hasSubscribeFailed = false;
  #checksRole = false;
  #isClosed = false;

  constructor(
    client: RedisTransportClient,
    subscriber: RedisTransportSubscriber,
    channels: Channels,
    listener: BrokerListener,
  ) {
    this.#client = client;
    this.#subscriber = subscriber;
    this.#channels = channels;
    this.#listener = listener;
  }

  /**
   * Whether the count that PUBLISH returns includes every subscriber. The count omits subscribers on Redis
   * replicas and on other Redis Cluster nodes.
   */
  get countsAll(): boolean {
    return this.#counting === 'yes';
  }

  /** Checks that published messages reach the subscribers. @throws RaftError `BAD_OPTION` if they do not */
  async verify(): Promise<void> {
    const server = await this.#hello();
    if (server?.isReplica)
      throw new RaftError('BAD_OPTION', 'client must be connected to the Redis primary, not a replica');
    const count = await withTimeout(FIRST_ECHO_MS, (timeout) => this.#publishUntilEchoed(timeout));
    // Before Redis 6.2, a plain HELLO fails, so only the client knows of a Redis Cluster.
    const isCluster = Object(this.#client).isCluster === true || server?.isCluster;
    if (count > 0 && !isCluster) this.#counting = 'yes';
    // A proxy may punish a repeated unknown command. In a Redis Cluster, replicas pass messages on.
    this.#checksRole = server !== null && !isCluster;
  }

  watch(): void {
    this.#timers.push(setInterval(() => void this.#checkSubscription(), ECHO_MS));
    if (this.#checksRole) this.#timers.push(setInterval(() => void this.#checkRole(), ROLE_CHECK_MS));
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  onEcho(): void {
    this.#isEchoed = true;
    this.#hasSubscribeFailed = false;
    this.#listener.onProbeEcho();
  }

  /** Returns null if the command fails. */
  async #hello(): Promise<{ readonly isReplica: boolean; readonly isCluster: boolean } | null> {
    const reply = await this.#client.call?.('HELLO').catch(() => null);
    if (!reply) return null;
    const text = JSON.stringify(reply);
    return { isReplica: /"role"[,:]"replica"/.test(text), isCluster: /"mode"[,:]"cluster"/.test(text) };
  }

  /**
   * Publishes the probe repeatedly until the subscriber receives it. Returns the number of subscribers that
   * the last PUBLISH reported.
   */
  async #publishUntilEchoed(timeout: AbortSignal): Promise<number> {
    let count = 0;
    let publishError: unknown;
    for (; !this.#isEchoed; await delay(10)) {
      if (timeout.aborted) throw noEcho(publishError);
      try {
        count = await this.#publishProbe();
        publishError = undefined;
      } catch (error) {
        publishError = error;
      }
    }
    return count;
  }

  /** A demoted server still echoes the probes. It is no error, because nodes that all stay on it keep working. */
  async #checkRole(): Promise<void> {
    const server = this.#client.status === 'ready' ? await this.#hello() : null;
    if (server !== null && !this.#isClosed) this.#listener.setFault(server.isReplica ? DEMOTED : null);
  }

  /**
   * Reconnects a subscriber that misses its probes. A subscriber only reads, so a half-open connection could
   * go unnoticed for hours.
   */
  async #checkSubscription(): Promise<void> {
    const { status = 'ready' } = this.#subscriber;
    this.#setClosed(status === 'end' || this.#client.status === 'end');
    if (this.#isClosed) return;
    // The ready check of a Cluster has no timeout, and may have gone to the server that fell silent.
    const isConnected =
      status === 'ready' || (status === 'connect' && Object(this.#subscriber).isCluster === true);
    if (this.#isEchoed || !isConnected || status !== this.#lastStatus) this.#lostEchoes = 0;
    // After a stall, the replies to many probes arrive at once. They count as one, because the echoes may follow.
    else if (this.#probeCount !== null) this.#lostEchoes++;
    this.#lastStatus = status;
    if (this.#lostEchoes >= (status === 'ready' ? MAX_LOST_ECHOES : MAX_LOST_ECHOES_IN_SETUP))
      this.#reconnect();
    if (this.#lostEchoes > 0 && this.#mayBeUnsubscribed) this.#subscribe();
    if (this.#isEchoed && status === 'ready') this.#checkCount();
    await this.#sendProbe();
  }

  /**
   * ioredis forgets its channels if Redis once refuses to restore them. It queues a SUBSCRIBE that follows the
   * disconnect for the next connection.
   */
  #reconnect(): void {
    this.#lostEchoes = 0;
    this.#subscriber.disconnect?.(true);
    this.#subscribe();
  }

  /**
   * Whether the subscriber may have reconnected without its channels. Other subscribers get no command,
   * because on a silent connection it starts a `socketTimeout` that also ends the next connection.
   */
  get #mayBeUnsubscribed(): boolean {
    return this.#hasSubscribeFailed || Object(this.#subscriber).options?.autoResubscribe === false;
  }

  #subscribe(): void {
    this.#subscriber.subscribe(...this.#channels).catch(() => {
      this.#hasSubscribeFailed = true;
    });
  }

  /** Reports a change. A closed client does not reconnect by itself, but the application can reconnect it. */
  #setClosed(isClosed: boolean): void {
    if (isClosed === this.#isClosed) return;
    this.#isClosed = isClosed;
    if (isClosed)
      this.#listener.failed(
        new RaftError('UNREACHABLE', 'a Redis client is permanently closed; check its retryStrategy'),
      );
    this.#listener.setFault(isClosed ? CLOSED : null);
  }

  /**
   * A probe that arrives uncounted shows that a failover has left the subscriber on a replica. It is
   * reconnected only once, because its address may now lead to a replica for good.
   */
  #checkCount(): void {
    if (this.#counting === 'never' || this.#probeCount === null) return;
    if (this.#probeCount === 0 && this.#counting === 'yes') this.#reconnect();
    this.#counting = this.#probeCount === 0 ? 'lost' : 'yes';
  }

  async #sendProbe(): Promise<void> {
    this.#isEchoed = false;
    this.#probeCount = null;
    this.#listener.onProbe();
    if (this.#client.status !== 'ready') return;
    await this.#publishProbe().then(
      (count) => {
        this.#probeCount = count;
      },
      () => {},
    );
  }

  async #publishProbe(): Promise<number> {
    const [own] = this.#channels;
    // With the `stringNumbers` option of ioredis, the count is a string.
    return Number(await this.#client.publish(own, this.probe));
  }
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
