import { RaftError } from '../core/errors.ts';
import { countFitting, wireLength } from '../core/message-size.ts';
import type { GroupRequest } from '../core/messages.ts';
import { leaseMs } from '../core/timing.ts';
import { inputOf } from '../runtime/driving/dispatcher.ts';
import type { Input } from '../runtime/driving/mailbox.ts';
import { decodeGroupReplies } from '../wire/groups.ts';
import { messageCapacity } from '../wire/limits.ts';
import type { GroupDriver, RunningHost } from './group-driver.ts';

interface QueuedRequest {
  readonly groupDriver: GroupDriver;
  readonly request: GroupRequest;
  /**
   * Whether the request counts toward the group's `pendingRequests`. Pending requests delay the group's next
   * election step.
   */
  readonly isAwaited: boolean;
  /** Called with null after a successful reply, and otherwise with the error. */
  readonly onSettled?: ((error: RaftError | null) => void) | undefined;
}

/** The maximum number of requests per message. A larger message would have to be parsed incrementally. */
const MAX_BATCH_SIZE = 200;
/** The room for one request or its reply, excluding the group name and node ids, in three-byte characters. */
const REQUEST_OVERHEAD = 128;

/** The upper bound of the flow-control window, which limits the number of requests in flight to one host. */
const MAX_WINDOW = 1_000;
/** The lower bound of the flow-control window. */
const MIN_WINDOW = 50;
/**
 * The flow-control window during a failover. It is larger than usual, so that within one election timeout
 * this host can campaign in every group in which it is the first-ranked candidate. Otherwise the
 * second-ranked host would also campaign and split the vote.
 */
const FAILOVER_WINDOW = 2_500;

/**
 * While this many messages are in flight, new requests stay queued until a reply or the next heartbeat. Over
 * HTTP each message needs its own connection, and a busy Node.js process accepts only one new connection per
 * event loop iteration.
 */
const MAX_MESSAGES = 2;

const TOO_MANY = new RaftError('BUSY', 'too many group requests are in flight');

/**
 * Batches the requests that all groups send to one remote host, and routes each reply back to its group's
 * core.
 *
 * A flow-control window limits the requests in flight to the number that the remote host can answer in time.
 * Excess requests fail immediately and are retried later. Without the window, thousands of simultaneous
 * elections would make each other time out.
 */
export class Outbox {
  #hasFailed = false;
  /** Whether the host has ever replied. */
  #hasReplied = false;
  readonly #to: string;
  readonly #host: RunningHost;
  #waiting: QueuedRequest[] = [];
  /**
   * The time since which the `MAX_MESSAGES` limit has been holding back queued requests, or null if it is not
   * holding any back.
   */
  #heldSince: number | null = null;
  /** Requests from groups recovering from an empty store. They are not urgent and use only spare capacity. */
  readonly #rejoinRequests = new Map<GroupDriver, QueuedRequest>();
  #isFlushing = false;
  /**
   * Tracks the messages sent since the last heartbeat: how many are still in flight, and whether the most
   * recent outcome was an `UNREACHABLE` error. Older messages are ignored, so that they cannot block new
   * messages.
   */
  #recent = { messages: 0, isUnreachable: false };
  /** The number of requests in flight. */
  #inFlight = 0;
  /** The current limit on requests in flight. */
  #window = MAX_WINDOW / 4;
  /** The end of the backoff after a failed message. */
  #pausedUntil = -Infinity;

  constructor(to: string, host: RunningHost) {
    this.#to = to;
    this.#host = host;
  }

  /**
   * Whether the host is responding. It becomes false when a message fails, until the next reply arrives. It
   * is also false while heartbeats to the host are failing.
   */
  get isResponsive(): boolean {
    return !this.#hasFailed && !this.#host.heartbeats.isDown(this.#to);
  }

  /**
   * Whether nothing is queued or in flight. The requests in `#rejoinRequests` do not count, because they may
   * wait for capacity forever.
   */
  get isEmpty(): boolean {
    return this.#inFlight === 0 && this.#waiting.length === 0;
  }

  /** Returns how many more requests fit in the flow-control window at the time `now`. */
  capacityAt(now: number): number {
    const window =
      this.#window === MAX_WINDOW && this.#host.heartbeats.isAnyDown ? FAILOVER_WINDOW : this.#window;
    return now < this.#pausedUntil ? 0 : Math.max(0, window - this.#inFlight - this.#waiting.length);
  }

  /**
   * Queues a group's request. The request is sent in a microtask, or later if `MAX_MESSAGES` messages are in
   * flight.
   */
  put(groupDriver: GroupDriver, request: GroupRequest, onSettled?: QueuedRequest['onSettled']): void {
    // Silently drop a vote request to a host that is down. The candidate does not need an error, because it
    // times out anyway. If the requests failed with an error instead, one host's crash would make thousands
    // of cores each process a failure.
    if (request.type === 'vote' && (this.#recent.isUnreachable || this.#host.heartbeats.isDown(this.#to)))
      return;
    const isQuery = request.type === 'peer' && request.id !== undefined;
    const isAwaited = !isQuery || this.#awaitsQueryOf(groupDriver);
    const entry = { groupDriver, request, isAwaited, onSettled };
    if (isQuery) {
      // Keep only one query per group, because a group with an empty store repeats its query until it gets a
      // reply.
      if (this.#rejoinRequests.has(groupDriver)) return;
      this.#rejoinRequests.set(groupDriver, entry);
    } else {
      if (this.#recent.messages >= MAX_MESSAGES) this.#heldSince ??= this.#host.options.clock.now();
      this.#waiting.push(entry);
    }
    if (isAwaited) groupDriver.pendingRequests++;
    this.#flushLater();
  }

  /** Fails the requests that have not been sent. */
  stop(error: RaftError): void {
    for (const { onSettled } of this.#waiting.splice(0)) onSettled?.(error);
  }

  /** Stops counting the messages in flight toward `MAX_MESSAGES`, and flushes the queued requests. */
  onHeartbeat(): void {
    this.#recent = { messages: 0, isUnreachable: false };
    if (this.#rejoinRequests.size > 0 || this.#waiting.length > 0) this.#flushLater();
  }

  /** Whether a group with an empty store must wait for the outcome of its query before its next step. */
  #awaitsQueryOf({ bootstrap }: GroupDriver): boolean {
    if (this.#hasReplied) return true;
    // With `bootstrap`, the group can start without this peer, and the query could take a whole timeout to fail.
    if (bootstrap) return false;
    // A transport that connects lazily may lose the first message, so let the groups in it ask again.
    return this.#hasFailed || this.#inFlight > 0 || this.#rejoinRequests.size >= MAX_BATCH_SIZE;
  }

  #flushLater(): void {
    if (this.#isFlushing || this.#recent.messages >= MAX_MESSAGES) return;
    this.#isFlushing = true;
    const flush = (): void => {
      this.#isFlushing = false;
      if (this.#host.isRunning) this.#flush();
    };
    // If requests were delayed, read incoming messages before the flush. Those messages may make the delayed
    // requests obsolete.
    if (this.#heldSince === null) queueMicrotask(flush);
    else this.#host.options.clock.afterMail(flush);
  }

  #flush(): void {
    const outdated = this.#waiting.filter(isOutdated);
    const entries = this.#waiting.filter((entry) => !isOutdated(entry));
    this.#waiting = [];
    const opening = entries.filter(isOpening);
    const now = this.#host.now();
    // Subtract the time spent in the queue from the request's timeout, so that a vote request cannot stay in
    // flight for longer than one election timeout. A node that has lost its store relies on this limit: it
    // waits one election timeout for old vote requests to drain before it rejoins.
    const leftMs = Math.floor(leaseMs(this.#host.options.timing) - (now - (this.#heldSince ?? now)));
    this.#heldSince = null;
    const capacity = Math.floor(this.capacityAt(now));
    const rejoining = [...this.#rejoinRequests.values()].slice(0, Math.max(0, capacity - opening.length));
    for (const { groupDriver } of rejoining) this.#rejoinRequests.delete(groupDriver);
    const sent = [
      ...entries.filter((entry) => !isOpening(entry)),
      ...opening.slice(0, capacity),
      ...rejoining,
    ];
    this.#inFlight += sent.length;
    while (sent.length > 0) this.#send(sent.splice(0, this.#batchSize(sent)), leftMs);
    const unsent = [...outdated, ...opening.slice(capacity)];
    for (const entry of unsent) this.#reject(entry, TOO_MANY);
    if (unsent.length > 0) this.#host.onReplies();
  }

  /** Returns how many of `entries` go into the next message, so that the message and its reply both fit. */
  #batchSize(entries: readonly QueuedRequest[]): number {
    const { members, transport } = this.#host.options;
    // A request or reply names its sender, and the node that the sender voted for.
    const overhead = REQUEST_OVERHEAD + 2 * Math.max(...members.ips.map(wireLength));
    return countFitting(
      entries.slice(0, MAX_BATCH_SIZE),
      messageCapacity(transport.maxRequestBytes),
      ({ groupDriver }) => wireLength(groupDriver.name) + overhead,
    );
  }

  #send(entries: readonly QueuedRequest[], leftMs: number): void {
    const requests = entries.map(({ groupDriver, request }) => ({ group: groupDriver.name, request }));
    const message = { type: 'groups', requests } as const;
    const recent = this.#recent;
    recent.messages++;
    const onSettled = (error?: RaftError): void => {
      recent.messages--;
      recent.isUnreachable = error?.code === 'UNREACHABLE';
      this.#hasFailed = error !== undefined;
      this.#inFlight -= entries.length;
      this.#flushLater();
    };
    const onFailure = (error: RaftError): void => {
      onSettled(error);
      this.#window = Math.max(MIN_WINDOW, this.#window / 2);
      this.#pausedUntil = this.#host.now() + this.#host.options.timing.heartbeatMs;
      for (const entry of entries) this.#reject(entry, error);
      this.#host.onReplies();
    };
    const onReply = (raw: unknown): void => {
      let replies: readonly unknown[];
      try {
        replies = this.#host.messages.readReply(this.#to, message, raw, () =>
          decodeGroupReplies(raw, entries.length),
        );
      } catch (error) {
        onFailure(error as RaftError);
        return;
      }
      onSettled();
      this.#hasReplied = true;
      this.#window = Math.min(MAX_WINDOW, this.#window + entries.length);
      for (const [at, entry] of entries.entries()) this.#deliver(entry, replies[at]);
      this.#host.onReplies();
    };
    if (leftMs <= 0) onFailure(TOO_MANY);
    else this.#host.requests.begin([this.#to], message, onReply, onFailure, leftMs);
  }

  #deliver(entry: QueuedRequest, reply: unknown): void {
    const { groupDriver, request, isAwaited, onSettled } = entry;
    let input: Input<void>;
    try {
      input = this.#host.messages.readReply(this.#to, request, reply, () =>
        inputOf(this.#to, request, reply),
      );
    } catch (error) {
      this.#reject(entry, error as RaftError);
      return;
    }
    if (isAwaited) groupDriver.pendingRequests--;
    groupDriver.deliver(input);
    onSettled?.(null);
  }

  #reject({ groupDriver, request, isAwaited, onSettled }: QueuedRequest, error: RaftError): void {
    if (isAwaited) groupDriver.pendingRequests--;
    groupDriver.deliver((core, now) => core.requestFailed(this.#to, request, error, now));
    onSettled?.(error);
  }
}

/**
 * Whether this is a state request or a pre-vote. These two requests start an exchange, so they can be
 * postponed. A vote request or a leadership transfer cannot.
 */
function isOpening({ request }: QueuedRequest): boolean {
  return request.type === 'peer' || (request.type === 'vote' && request.preVote === true);
}

/**
 * Whether the request became obsolete in the queue, because the election attempt or the term that it belongs
 * to has ended.
 */
function isOutdated({ groupDriver, request }: QueuedRequest): boolean {
  if (request.type === 'peer') return false;
  const { self, state } = groupDriver.core;
  if (request.type === 'transfer') return request.peer.term !== self.term;
  if (!groupDriver.isRunning || request.round !== state.round?.number) return true;
  return request.preVote !== true && (self.state !== 'CANDIDATE' || request.peer.term !== self.term);
}
