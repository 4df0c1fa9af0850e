import { RaftError } from '../core/errors.js';
import type { GroupRequest } from '../core/messages.js';
import { leaseMs } from '../core/timing.js';
import { inputOf } from '../runtime/dispatcher.js';
import type { Input } from '../runtime/mailbox.js';
import { decodeGroupReplies } from '../wire/groups.js';
import type { RunningHost, Seat } from './group-replica.js';

interface Letter {
  readonly seat: Seat;
  readonly request: GroupRequest;
}

/** How many requests to send in one message. With more, the receiver would have to parse it in turns. */
const MAX_LETTERS = 200;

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
  #waiting: Letter[] = [];
  /** When the oldest of them began to wait for other messages; null if none had to. */
  #heldSince: number | null = null;
  /** Requests of groups that recover from an empty store. They are sent when there is room, because they are not urgent. */
  readonly #asking = new Map<Seat, GroupRequest>();
  #isFlushing = false;
  /** Since the last beat: how many messages have no answer yet, and whether one could not reach the host. Older ones must hold nothing up. */
  #recent = { messages: 0, isUnreachable: false };
  /** How many requests have no answer yet, and the most that may have none. */
  #open = 0;
  #window = MAX_WINDOW / 4;
  /** Until this time the host gets no requests, because it did not answer. */
  #pausedUntil = -Infinity;

  constructor(to: string, host: RunningHost) {
    this.#to = to;
    this.#host = host;
  }

  /** False from a message that failed until one is answered, and while the host answers no beats. */
  get isAnswering(): boolean {
    return !this.#hasFailed && !this.#host.beats.isGone(this.#to);
  }

  /** Whether no request waits for an answer. Requests that wait for room do not count, because they may do so for ever. */
  get isEmpty(): boolean {
    return this.#open === 0 && this.#waiting.length === 0;
  }

  /** How many more requests may be sent at `now`, besides those that wait. */
  roomAt(now: number): number {
    const window = this.#window === MAX_WINDOW && this.#host.beats.isAnyGone ? FAILOVER_WINDOW : this.#window;
    return now < this.#pausedUntil ? 0 : Math.max(0, window - this.#open - this.#waiting.length);
  }

  /** Sends `request` of the group of `seat` at the end of this turn, or with the next message that may leave. */
  put(seat: Seat, request: GroupRequest): void {
    // A candidate need not learn that its request is lost. After a crash that would be thousands of inputs.
    if (request.type === 'vote' && (this.#recent.isUnreachable || this.#host.beats.isGone(this.#to))) return;
    if (request.type === 'peer' && request.id !== undefined) {
      // A group that recovers repeats its request until it is answered.
      if (this.#asking.has(seat)) return;
      this.#asking.set(seat, request);
    } else {
      if (this.#recent.messages >= MAX_MESSAGES) this.#heldSince ??= this.#host.options.clock.now();
      this.#waiting.push({ seat, request });
    }
    seat.letters++;
    this.#flushLater();
  }

  /** Stops waiting for older messages, and sends waiting requests if there is room again. */
  atBeat(): void {
    this.#recent = { messages: 0, isUnreachable: false };
    if (this.#asking.size > 0 || this.#waiting.length > 0) this.#flushLater();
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
    const letters = this.#waiting.filter((letter) => !isOutdated(letter));
    this.#waiting = [];
    const opening = letters.filter(isOpening);
    const now = this.#host.now();
    // The wait here is part of the time limit. A peer that lost its store relies on it: no vote that was asked for L ago still counts.
    const leftMs = Math.floor(leaseMs(this.#host.options.timing) - (now - (this.#heldSince ?? now)));
    this.#heldSince = null;
    const room = Math.floor(this.roomAt(now));
    const asking = [...this.#asking].slice(0, Math.max(0, room - opening.length));
    for (const [seat] of asking) this.#asking.delete(seat);
    const sent = [
      ...letters.filter((letter) => !isOpening(letter)),
      ...opening.slice(0, room),
      ...asking.map(([seat, request]) => ({ seat, request })),
    ];
    this.#open += sent.length;
    for (let at = 0; at < sent.length; at += MAX_LETTERS)
      this.#send(sent.slice(at, at + MAX_LETTERS), leftMs);
    const unsent = [...outdated, ...opening.slice(room)];
    for (const letter of unsent) this.#refuse(letter, TOO_MANY);
    if (unsent.length > 0) this.#host.answersCame();
  }

  #send(letters: readonly Letter[], leftMs: number): void {
    const requests = letters.map(({ seat, request }) => ({ group: seat.name, request }));
    const recent = this.#recent;
    recent.messages++;
    const over = (error?: RaftError): void => {
      recent.messages--;
      recent.isUnreachable = error?.code === 'UNREACHABLE';
      this.#hasFailed = error !== undefined;
      this.#open -= letters.length;
      this.#flushLater();
    };
    const failed = (error: RaftError): void => {
      over(error);
      this.#window = Math.max(MIN_WINDOW, this.#window / 2);
      this.#pausedUntil = this.#host.now() + this.#host.options.timing.heartbeatMs;
      for (const letter of letters) this.#refuse(letter, error);
      this.#host.answersCame();
    };
    const answered = (raw: unknown): void => {
      let replies: readonly unknown[];
      try {
        replies = decodeGroupReplies(raw, letters.length);
      } catch (error) {
        failed(error as RaftError);
        return;
      }
      over();
      this.#window = Math.min(MAX_WINDOW, this.#window + letters.length);
      for (const [at, letter] of letters.entries()) this.#deliver(letter, replies[at]);
      this.#host.answersCame();
    };
    if (leftMs <= 0) failed(TOO_MANY);
    else this.#host.requests.begin([this.#to], { type: 'groups', requests }, answered, failed, leftMs);
  }

  #deliver({ seat, request }: Letter, reply: unknown): void {
    let input: Input<void>;
    try {
      input = inputOf(this.#to, request, reply);
    } catch (error) {
      this.#refuse({ seat, request }, error as RaftError);
      return;
    }
    seat.letters--;
    seat.deliver(input);
  }

  #refuse({ seat, request }: Letter, error: RaftError): void {
    seat.letters--;
    seat.deliver((core, now) => core.requestFailed(this.#to, request, error, now));
  }
}

/** Whether this request begins an exchange, and can be sent later as well. Requests that follow an answer cannot. */
function isOpening({ request }: Letter): boolean {
  return request.type === 'peer' || (request.type === 'vote' && request.preVote === true);
}

/** Whether the round or the term that this request belongs to has ended while it waited. */
function isOutdated({ seat, request }: Letter): boolean {
  if (request.type === 'peer') return false;
  const { self, state } = seat.core;
  if (request.type === 'transfer') return request.peer.term !== self.term;
  if (!seat.isRunning || request.round !== state.round?.number) return true;
  return request.preVote !== true && (self.state !== 'CANDIDATE' || request.peer.term !== self.term);
}
