import { RaftError, type RaftErrorCode, textOf } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import type { PeerSnapshot } from '../../core/peer.js';
import type { RaftPeerSet } from '../../core/peer-set.js';
import type { MemberChange } from '../../core/registry/members.js';
import type { ForwardedWrite, WriteReply } from '../../core/registry/messages.js';
import { noLeader } from '../../core/registry/writes.js';
import { notRunning } from '../../runtime/errors.js';
import { decodeWriteReply, decodeWritesReply } from '../../wire/data.js';
import { MAX_FORWARDED } from '../../wire/limits.js';
import type { Driver } from '../driver.js';

/** The most requests under way: the next one leaves while the answer to the first one travels back. */
const MAX_IN_FLIGHT = 2;
const MAX_WAITING = 10_000;
/** About how many characters go into one request, unless the transport carries less. A single longer write is sent all the same. */
const MAX_CHARACTERS = 65_536;

/** Refusals of a leader that wrote nothing. `NOT_RUNNING` is none: if this peer stops, the request may have left before. */
const NOT_WRITTEN: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>([
  'BAD_REQUEST',
  'BAD_TARGET',
  'BUSY',
  'CONFLICT',
  'NOT_LEADER',
  'NO_LEADER',
  'TOO_LARGE',
  'UNAUTHORIZED',
  'UNSUPPORTED',
]);

type Leader = Pick<PeerSnapshot, 'ip' | 'term'>;

type OwnWrite = Omit<ForwardedWrite, 'number'>;

interface QueuedWrite {
  readonly write: OwnWrite;
  readonly resolve: (reply: WriteReply) => void;
  readonly reject: (error: unknown) => void;
}

/** Returns the leader to forward to, or null if this peer leads. @throws RaftError `NO_LEADER` */
export function otherLeader({ self, leader }: RaftPeerSet): Leader | null {
  if (self.state === 'LEADER') return null;
  if (leader === null) throw noLeader();
  return leader;
}

/**
 * Forwards writes to the leader (section 4, writes). While two requests are under way, further writes wait, and leave together in the
 * next one. Each write is sent once, to the peer that leads when its turn comes.
 */
export class Forwarder {
  readonly #driver: Driver;
  readonly #maxSize: number;
  /** A number that no other process has, so that the leader recognizes a write that arrives twice. */
  readonly #process: number;
  #waiting: QueuedWrite[] = [];
  #inFlight = 0;
  #number = 0;

  /** @param maxMessageSize the most characters in one message of the registry */
  constructor(driver: Driver, maxMessageSize: number) {
    this.#driver = driver;
    this.#maxSize = Math.min(MAX_CHARACTERS, maxMessageSize);
    this.#process = Math.floor(driver.options.random() * 2 ** 48);
  }

  /** @throws RaftError as the leader refuses the write, or `BUSY`, `NO_LEADER`, `NOT_RUNNING`, `OUTCOME_UNKNOWN` */
  write(write: OwnWrite): Promise<WriteReply> {
    if (this.#waiting.length >= MAX_WAITING)
      return Promise.reject(
        new RaftError('BUSY', 'too many writes are waiting to be forwarded to the leader; try again later'),
      );
    return new Promise((resolve, reject) => {
      this.#waiting.push({ write, resolve, reject });
      // Wait for the end of this turn: callers whose last writes were just acknowledged may write again at once.
      if (this.#waiting.length === 1) queueMicrotask(() => this.#flush());
    });
  }

  /** Asks `leader` to change the members, in a request of its own. @throws RaftError as `write` */
  async changeMembers(change: MemberChange, { ip, term }: Leader): Promise<void> {
    const request = { type: 'member', process: this.#process, number: ++this.#number, term, change } as const;
    // If a leader is removed, its jobs end first.
    await this.#sendOnce(ip, request, decodeWriteReply, this.#driver.options.handoverMs);
  }

  #flush(): void {
    while (this.#inFlight < MAX_IN_FLIGHT && this.#waiting.length > 0) void this.#send(this.#takeBatch());
  }

  #takeBatch(): readonly QueuedWrite[] {
    let size = 0;
    const isOver = ({ write: { key, value } }: QueuedWrite): boolean => {
      size += key.length + (value?.length ?? 0);
      return size > this.#maxSize;
    };
    const end = this.#waiting.findIndex((waiting, at) => at === MAX_FORWARDED || (isOver(waiting) && at > 0));
    return this.#waiting.splice(0, end === -1 ? this.#waiting.length : end);
  }

  async #send(taken: readonly QueuedWrite[]): Promise<void> {
    this.#inFlight++;
    try {
      const outcomes = await this.#outcomes(taken.map(({ write }) => write));
      for (const [at, { resolve, reject }] of taken.entries()) {
        const outcome = outcomes[at];
        if (outcome === undefined || outcome instanceof RaftError) reject(outcome);
        else resolve(outcome);
      }
    } catch (error) {
      for (const { reject } of taken) reject(error);
    }
    this.#inFlight--;
    this.#flush();
  }

  async #outcomes(writes: readonly OwnWrite[]): Promise<readonly (WriteReply | RaftError)[]> {
    if (!this.#driver.isRunning) throw notRunning('node');
    const leader = otherLeader(this.#driver.core.peers);
    if (leader === null)
      return Promise.all(
        this.#driver.write(writes).map((outcome) => outcome.catch((error: RaftError) => error)),
      );
    const { ip, term } = leader;
    const numbered = writes.map((write) => ({ number: ++this.#number, ...write }));
    const request = { type: 'writes', process: this.#process, term, writes: numbered } as const;
    const outcomes = await this.#sendOnce(ip, request, (raw) => decodeWritesReply(raw, writes.length));
    return outcomes.map((outcome) => (outcome instanceof RaftError ? classifyError(ip, outcome) : outcome));
  }

  /**
   * Sends a request that writes something, once: a request that may have arrived is never repeated.
   *
   * @throws RaftError `OUTCOME_UNKNOWN`, or another code if it is certain that nothing was written
   */
  async #sendOnce<T>(
    to: string,
    request: RaftRequest,
    decode: (raw: unknown) => T,
    longerMs = 0,
  ): Promise<T> {
    const reply = await this.#driver.ask(to, request, longerMs).catch((cause: RaftError) => {
      // The leader refuses by a reply. Of all other failures only this one means that nothing was sent.
      throw cause.code === 'TOO_LARGE' ? cause : unknownOutcome(to, cause);
    });
    try {
      return decode(reply);
    } catch (cause) {
      throw classifyError(to, cause);
    }
  }
}

function classifyError(to: string, cause: unknown): RaftError {
  return cause instanceof RaftError && NOT_WRITTEN.has(cause.code) ? cause : unknownOutcome(to, cause);
}

function unknownOutcome(to: string, cause: unknown): RaftError {
  const message = `the write may or may not have been committed by ${to}: ${textOf(cause)}`;
  return new RaftError('OUTCOME_UNKNOWN', message, { ip: to, cause });
}
