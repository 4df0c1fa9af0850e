import { RaftError } from '../core/errors.js';
import type { GroupRequest } from '../core/messages.js';
import { leaseMs } from '../core/timing.js';
import { inputOf } from '../runtime/dispatcher.js';
import type { Input } from '../runtime/mailbox.js';
import { decodeGroupReplies } from '../wire/groups.js';
import type { GroupReplica, RunningHost } from './group-replica.js';

interface QueuedRequest {
  readonly replica: GroupReplica;
  readonly request: GroupRequest;
  /** Called with null after a successful reply, and otherwise with the error. */
  readonly onSettled?: ((error: RaftError | null) => void) | undefined;
}

/** How many requests to send in one message. With more, the receiver would have to parse it in turns. */
const MAX_BATCH_SIZE = 200;

/** How many requests may wait for the answer of one host, at most and at least. */
const MAX_WINDOW = 1_000;
const MIN_WINDOW = 50;
/** The most while a host is gone. All groups that stand first must begin within L then, or the next in order stand, too, and split the votes. */
const FAILOVER_WINDOW = 2_500;

/**
 * With so many messages under way, further requests wait for an answer or for the next beat, and then share a message. Over HTTP each
 * message needs a connection of its own, and a busy Node process accepts only one new connection in each turn of its event loop.
 */
const MAX_MESSAGES = 2;

const TOO_MANY = new RaftError('BUSY', 'too many requests of groups are waiting for their answers');

/**
 * Collects the requests of all groups to one other host during a turn, and sends them together. Answers go to the cores.
 *
 * The host is sent no more than it can answer in time. Requests beyond that fail at once, and are repeated later. Otherwise
 * thousands of groups that stand for election together would make each other's answers late.
 */
export class Outbox {
  #hasFailed = false;
  readonly #to: string;
  readonly #host: RunningHost;
  #waiting: QueuedRequest[] = [];
  /** When the oldest of them began to wait for other messages; null if none had to. */
  #heldSince: number | null = null;
  /** Requests of groups that recover from an empty store. They are sent when there is room, because they are not urgent. */
  readonly #rejoinRequests = new Map<GroupReplica, GroupRequest>();
  #isFlushing = false;
  /** Since the last beat: how many messages have no answer yet, and whether one could not reach the host. Older ones must hold nothing up. */
  #recent = { messages: 0, isUnreachable: false };
  /** How many requests have no answer yet, and the most that may have none. */
  #inFlight = 0;
  #window = MAX_WINDOW / 4;
  /** Until this time the host gets no requests, because it did not answer. */
  #pausedUntil = -Infinity;

  constructor(to: string, host: RunningHost) {
    this.#to = to;
    this.#host = host;
  }

  /** False from a message that failed until one is answered, and while the host answers no beats. */
  get isResponsive(): boolean {
    return !this.#hasFailed && !this.#host.heartbeats.isDown(this.#to);
  }

  /** Whether no request waits for an answer. Requests that wait for room do not count, because they may do so for ever. */
  get isEmpty(): boolean {
    return this.#inFlight === 0 && this.#waiting.length === 0;
  }

  /** How many more requests may be sent at `now`, besides those that wait. */
  capacityAt(now: number): number {
    const window =
      this.#window === MAX_WINDOW && this.#host.heartbeats.isAnyDown ? FAILOVER_WINDOW : this.#window;
    return now < this.#pausedUntil ? 0 : Math.max(0, window - this.#inFlight - this.#waiting.length);
  }

  /** Sends `request` of the group of `seat` at the end of this turn, or with the next message that may leave. */
  put(replica: GroupReplica, request: GroupRequest, onSettled?: QueuedRequest['onSettled']): void {
    // A candidate need not learn that its request is lost. After a crash that would be thousands of inputs.
    if (request.type === 'vote' && (this.#recent.isUnreachable || this.#host.heartbeats.isDown(this.#to)))
      return;
    if (request.type === 'peer' && request.id !== undefined) {
      // A group that recovers repeats its request until it is answered.
      if (this.#rejoinRequests.has(replica)) return;
      this.#rejoinRequests.set(replica, request);
    } else {
      if (this.#recent.messages >= MAX_MESSAGES) this.#heldSince ??= this.#host.options.clock.now();
      this.#waiting.push({ replica, request, onSettled });
    }
    replica.pendingRequests++;
    this.#flushLater();
  }

  /** Fails the requests that have not been sent. */
  stop(error: RaftError): void {
    for (const { onSettled } of this.#waiting.splice(0)) onSettled?.(error);
  }

  /** Stops waiting for older messages, and sends waiting requests if there is room again. */
  onHeartbeat(): void {
    this.#recent = { messages: 0, isUnreachable: false };
    if (this.#rejoinRequests.size > 0 || this.#waiting.length > 0) this.#flushLater();
  }

  #flushLater(): void {
    if (this.#isFlushing || this.#recent.messages >= MAX_MESSAGES) return;
    this.#isFlushing = true;
    const flush = (): void => {
      this.#isFlushing = false;
      if (this.#host.isRunning) this.#flush();
    };
    // Messages that have arrived meanwhile may make held requests needless.
    if (this.#heldSince === null) queueMicrotask(flush);
    else this.#host.options.clock.afterMail(flush);
  }

  #flush(): void {
    const outdated = this.#waiting.filter(isOutdated);
    const entries = this.#waiting.filter((entry) => !isOutdated(entry));
    this.#waiting = [];
    const opening = entries.filter(isOpening);
    const now = this.#host.now();
    // The wait here is part of the time limit. A peer that lost its store relies on it: no vote that was asked for L ago still counts.
    const leftMs = Math.floor(leaseMs(this.#host.options.timing) - (now - (this.#heldSince ?? now)));
    this.#heldSince = null;
    const capacity = Math.floor(this.capacityAt(now));
    const rejoining = [...this.#rejoinRequests].slice(0, Math.max(0, capacity - opening.length));
    for (const [replica] of rejoining) this.#rejoinRequests.delete(replica);
    const sent = [
      ...entries.filter((entry) => !isOpening(entry)),
      ...opening.slice(0, capacity),
      ...rejoining.map(([replica, request]) => ({ replica, request })),
    ];
    this.#inFlight += sent.length;
    for (let at = 0; at < sent.length; at += MAX_BATCH_SIZE)
      this.#send(sent.slice(at, at + MAX_BATCH_SIZE), leftMs);
    const unsent = [...outdated, ...opening.slice(capacity)];
    for (const entry of unsent) this.#reject(entry, TOO_MANY);
    if (unsent.length > 0) this.#host.onReplies();
  }

  #send(entries: readonly QueuedRequest[], leftMs: number): void {
    const requests = entries.map(({ replica, request }) => ({ group: replica.name, request }));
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
        replies = decodeGroupReplies(raw, entries.length);
      } catch (error) {
        onFailure(error as RaftError);
        return;
      }
      onSettled();
      this.#window = Math.min(MAX_WINDOW, this.#window + entries.length);
      for (const [at, entry] of entries.entries()) this.#deliver(entry, replies[at]);
      this.#host.onReplies();
    };
    if (leftMs <= 0) onFailure(TOO_MANY);
    else this.#host.requests.begin([this.#to], { type: 'groups', requests }, onReply, onFailure, leftMs);
  }

  #deliver({ replica, request, onSettled }: QueuedRequest, reply: unknown): void {
    let input: Input<void>;
    try {
      input = inputOf(this.#to, request, reply);
    } catch (error) {
      this.#reject({ replica, request, onSettled }, error as RaftError);
      return;
    }
    replica.pendingRequests--;
    replica.deliver(input);
    onSettled?.(null);
  }

  #reject({ replica, request, onSettled }: QueuedRequest, error: RaftError): void {
    replica.pendingRequests--;
    replica.deliver((core, now) => core.requestFailed(this.#to, request, error, now));
    onSettled?.(error);
  }
}

/** Whether this request begins an exchange, and can be sent later as well. Requests that follow an answer cannot. */
function isOpening({ request }: QueuedRequest): boolean {
  return request.type === 'peer' || (request.type === 'vote' && request.preVote === true);
}

/** Whether the round or the term that this request belongs to has ended while it waited. */
function isOutdated({ replica, request }: QueuedRequest): boolean {
  if (request.type === 'peer') return false;
  const { self, state } = replica.core;
  if (request.type === 'transfer') return request.peer.term !== self.term;
  if (!replica.isRunning || request.round !== state.round?.number) return true;
  return request.preVote !== true && (self.state !== 'CANDIDATE' || request.peer.term !== self.term);
}
