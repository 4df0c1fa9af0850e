import type { RaftCore } from '../../core/core.ts';
import { RaftError } from '../../core/errors.ts';
import type { AnswerOutput } from '../../core/outputs.ts';
import type { ReadReply, WriteReply } from '../../core/registry/messages.ts';
import { type MembersWrite, outcomeUnknown, type Write } from '../../core/registry/writes.ts';
import type { Submit } from '../../runtime/driving/mailbox.ts';

/** The limit on pending reads and writes. */
const MAX_CALLS = 10_000;

interface Caller {
  readonly resolve: (result: never) => void;
  readonly reject: (error: RaftError) => void;
  readonly isWrite: boolean;
}

/**
 * Tracks a leader's reads and writes until the core reports their outcome, which may need replies from a
 * quorum.
 */
export class PendingCalls {
  readonly #post: Submit;
  readonly #callers = new Map<number, Caller>();
  #lastId = 0;
  /** Queued writes. They reach the core together and share one save. */
  #writes: Write[] = [];
  #holdsWrites = false;

  constructor(post: Submit) {
    this.#post = post;
  }

  get size(): number {
    return this.#callers.size;
  }

  /**
   * Queues writes. Returns one promise per write, which resolves when the write is committed.
   *
   * @throws RaftError `BUSY`, `OUTCOME_UNKNOWN`, or any error that `RaftCore.write` throws
   */
  write(writes: readonly Omit<Write, 'id'>[]): readonly Promise<WriteReply>[] {
    const isFlushScheduled = this.#writes.length > 0;
    const outcomes = writes.map((write) =>
      this.#register<WriteReply>(true, (id) => this.#writes.push({ ...write, id })),
    );
    // Flush in a microtask. One commit can resume many callers, and their next writes should go into one
    // batch.
    if (!isFlushScheduled && this.#writes.length > 0) queueMicrotask(() => this.#postWrites());
    return outcomes;
  }

  /**
   * Keeps writes from the core until `releaseWrites`. They must not be rejected here: only the core knows whether
   * a forwarded write is a duplicate of one that it has applied.
   */
  holdWrites(): void {
    this.#holdsWrites = true;
  }

  releaseWrites(): void {
    this.#holdsWrites = false;
    if (this.#writes.length > 0) this.#postWrites();
  }

  /** Performs a linearizable read. @throws RaftError `BUSY`, or any error that `RaftCore.read` throws */
  read(key: string): Promise<ReadReply> {
    return this.#submit<ReadReply>(false, (core, id, now) => core.read(id, key, now));
  }

  /**
   * Changes the membership, and resolves when the change is committed.
   * @throws RaftError `BUSY`, `OUTCOME_UNKNOWN`, or any error that `RaftCore.changeMembers` throws
   */
  changeMembers(asked: Omit<MembersWrite, 'id'>): Promise<WriteReply> {
    return this.#submit<WriteReply>(true, (core, id, now) => core.changeMembers({ ...asked, id }, now));
  }

  /** Settles a call. */
  ended({ id, result }: Pick<AnswerOutput, 'id' | 'result'>): void {
    const caller = this.#callers.get(id);
    this.#callers.delete(id);
    if (result instanceof RaftError) caller?.reject(result);
    else caller?.resolve(result as never);
  }

  /** Rejects pending reads with `error`, and pending writes with `OUTCOME_UNKNOWN`. */
  abortAll(error: RaftError): void {
    for (const [id, { isWrite }] of this.#callers)
      this.ended({ id, result: isWrite ? outcomeUnknown() : error });
  }

  #register<T>(isWrite: boolean, begin: (id: number) => void): Promise<T> {
    if (this.#callers.size >= MAX_CALLS)
      return Promise.reject(new RaftError('BUSY', 'too many pending reads and writes; try again later'));
    return new Promise<T>((resolve, reject) => {
      this.#lastId++;
      this.#callers.set(this.#lastId, { resolve, reject, isWrite });
      begin(this.#lastId);
    });
  }

  #submit<T>(isWrite: boolean, input: (core: RaftCore, id: number, now: number) => void): Promise<T> {
    return this.#register<T>(isWrite, (id) => {
      this.#post((core, now) => input(core, id, now)).catch((result: RaftError) =>
        this.ended({ id, result }),
      );
    });
  }

  #postWrites(): void {
    const input = (core: RaftCore, now: number): void => {
      if (this.#holdsWrites) return;
      core.write(this.#writes, now);
      this.#writes = [];
    };
    // If the core rejects the input, it has accepted none of the writes.
    this.#post(input).catch((result: RaftError) => {
      for (const { id } of this.#writes.splice(0)) this.ended({ id, result });
    });
  }
}
