import { RaftError } from '../errors.ts';
import type { AnswerOutput } from '../outputs.ts';
import type { Revision } from '../revision.ts';
import type { Op } from './datum.ts';
import { type Datums, wireSizeOf } from './datums.ts';
import type { MemberChange } from './members.ts';
import type { ForwardedWrite, WriteReply, WritesRequest } from './messages.ts';

/** A write passed to `RaftCore.write`. */
export interface Write {
  /** A caller-chosen id, echoed in the `answer` output. */
  readonly id: number;
  readonly key: string;
  /** JSON text; null removes the key. */
  readonly value: string | null;
  /** Compare-and-swap: the timestamp that the key must have, or 0 if it must not exist. */
  readonly ifTimestamp?: number | undefined;
  /** The origin of the write, if another peer forwarded it. */
  readonly forward?: Forwarded | undefined;
}

/** A membership change passed to `RaftCore.changeMembers`. */
export interface MembersWrite extends Pick<Write, 'id' | 'forward'> {
  readonly change: MemberChange;
  /** Only the leader of this term may apply the change. */
  readonly term: number;
  /**
   * @internal If true, the leader waits until the change could commit, and then answers without appending it.
   */
  readonly isDryRun?: boolean;
}

/** A forwarded write's identity, and the term it is addressed to. */
export type Forwarded = Pick<WritesRequest, 'process' | 'term'> & Pick<ForwardedWrite, 'number'>;

export interface Waiting {
  readonly id: number;
  readonly result: WriteReply | RaftError;
  /** Whether the write is in the log, in which case it may commit even after this leader steps down. */
  readonly isBatched: boolean;
}

/**
 * Batches writes and reports their outcomes (section 4, writes). A write's timestamp and compare-and-swap
 * result depend on earlier uncommitted writes. Even a rejection must therefore wait until those earlier
 * writes commit.
 */
export class Writes {
  readonly #datums: Datums;
  readonly #output: (answer: AnswerOutput) => void;
  readonly #outputAsRead: (answer: AnswerOutput) => void;
  readonly #maxBatchSize: number;
  readonly #waiting: Map<number, Waiting[]>;

  /**
   * @param waiting callers awaiting a commit, by sequence number
   * @param output receives results that can be returned immediately
   * @param outputAsRead receives the results of no-op writes, which need the same leadership check as a read
   */
  constructor(
    datums: Datums,
    waiting: Map<number, Waiting[]>,
    maxBatchSize: number,
    output: (answer: AnswerOutput) => void,
    outputAsRead: (answer: AnswerOutput) => void,
  ) {
    this.#datums = datums;
    this.#waiting = waiting;
    this.#maxBatchSize = maxBatchSize;
    this.#output = output;
    this.#outputAsRead = outputAsRead;
  }

  /** Appends writes in order, using as few batches as possible. */
  take(writes: readonly Write[], term: number): void {
    let ops = new Map<string, Op>();
    let size = 0;
    for (const write of writes) {
      if (ops.has(write.key) || (size > 0 && size + wireSizeOf(write) > this.#maxBatchSize)) {
        this.#append(ops, term);
        ops = new Map();
        size = 0;
      }
      const op = this.#evaluate(write, ops.size > 0, term);
      if (op === null) continue;
      ops.set(op.key, op);
      size += wireSizeOf(op);
    }
    if (ops.size > 0) this.#append(ops, term);
  }

  /** Completes the writes up to the newly committed `seq`. */
  committed(seq: number): void {
    for (const [at, waiting] of this.#waiting) {
      if (at > seq) return;
      this.#waiting.delete(at);
      for (const { id, result, isBatched } of waiting) {
        if (isBatched) this.#output({ type: 'answer', id, result });
        else this.#outputAsRead({ type: 'answer', id, result });
      }
    }
  }

  /**
   * Fails all pending writes after leadership is lost. The next leader may still commit the writes that are
   * already in the log.
   */
  lost(): void {
    for (const waiting of this.#waiting.values()) {
      for (const { id, isBatched } of waiting) {
        this.#output({ type: 'answer', id, result: isBatched ? outcomeUnknown() : noLeader() });
      }
    }
    this.#waiting.clear();
  }

  #append(ops: ReadonlyMap<string, Op>, term: number): void {
    this.#datums.append({ revision: this.#next(term), ops: [...ops.values()] });
  }

  #next(term: number): Revision {
    return { term, seq: this.#datums.last.seq + 1 };
  }

  /**
   * Returns the op for a write, or null if the write changes nothing. The result of a no-op write is withheld
   * until the latest batch commits.
   */
  #evaluate({ id, key, value, ifTimestamp }: Write, isOpen: boolean, term: number): Op | null {
    const present = this.#datums.newest(key);
    const revision = isOpen ? this.#next(term) : this.#datums.last;
    const known = present?.timestamp ?? 0;
    if (ifTimestamp !== undefined && ifTimestamp !== known) {
      const result = new RaftError('CONFLICT', conflictText(key, ifTimestamp, known));
      this.#wait(revision.seq, { id, result, isBatched: false });
      return null;
    }
    if (value === null && present === null) {
      this.#wait(revision.seq, { id, result: { timestamp: null, revision }, isBatched: false });
      return null;
    }
    const timestamp = value === null ? known : (present?.timestamp ?? this.#datums.stampFloor) + 1;
    const next = this.#next(term);
    this.#wait(next.seq, { id, result: { timestamp, revision: next }, isBatched: true });
    return { key, value, timestamp };
  }

  #wait(seq: number, waiting: Waiting): void {
    const others = this.#waiting.get(seq);
    if (others === undefined) this.#waiting.set(seq, [waiting]);
    else others.push(waiting);
  }
}

export function outcomeUnknown(): RaftError {
  return new RaftError(
    'OUTCOME_UNKNOWN',
    'leadership was lost before the write was confirmed; it may still commit',
  );
}

export function noLeader(): RaftError {
  return new RaftError('NO_LEADER', 'no leader is available; nothing was written');
}

/** Error messages shorten longer keys, because a follower rejects a message of over 1,000 characters. */
export const MAX_QUOTED_KEY = 128;

function conflictText(key: string, expected: number, timestamp: number): string {
  const wanted = expected === 0 ? 'no existing key' : `timestamp ${expected}`;
  const found = timestamp === 0 ? 'no key' : `timestamp ${timestamp}`;
  const quoted = JSON.stringify(key.length > MAX_QUOTED_KEY ? `${key.slice(0, MAX_QUOTED_KEY)}...` : key);
  return `compare-and-swap failed for ${quoted}: expected ${wanted}, found ${found}`;
}
