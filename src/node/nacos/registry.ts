import type { RaftCore } from '../../core/core.js';
import { RaftError } from '../../core/errors.js';
import type { RaftRequest } from '../../core/messages.js';
import { type NacosDatums, NO_RESPONSE } from '../../core/nacos/datums.js';
import type { NacosDatum, NacosPublish, NacosRemove, NacosValue } from '../../core/nacos/messages.js';
import type { NacosWrittenOutput } from '../../core/outputs.js';
import type { Submit } from '../../runtime/mailbox.js';
import { decodeDoneReply, decodePublish } from '../../wire/nacos.js';

const MAX_WAITING = 1_000;

/** Asks a peer, with a deadline; see `RpcClient`. */
type Ask = (to: string, request: RaftRequest) => Promise<unknown>;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Returns the datums of `core`. @throws RaftError `UNSUPPORTED` except under the rules of Nacos */
export function nacosDatums(core: RaftCore): NacosDatums {
  if (core.nacosDatums !== null) return core.nacosDatums;
  throw new RaftError('UNSUPPORTED', `this is for clusters with rules: 'nacos' only`);
}

/** Publishes and removes under the rules of Nacos: on this peer if it leads, else through the leader. */
export class NacosRegistry {
  readonly #core: RaftCore;
  readonly #submit: Submit;
  readonly #ask: Ask;
  readonly #open = new Map<number, Waiter>();
  /** Resolves when the last change on this peer has ended. */
  #turn: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  /** The last publish for which no majority answered in time. */
  #unanswered: RaftError | null = null;

  constructor(core: RaftCore, submit: Submit, ask: Ask) {
    this.#core = core;
    this.#submit = submit;
    this.#ask = ask;
  }

  /** The datums of this peer. @throws RaftError `UNSUPPORTED` except under the rules of Nacos */
  get datums(): NacosDatums {
    return nacosDatums(this.#core);
  }

  /**
   * Resolves when a majority has the value.
   *
   * @throws RaftError `BAD_REQUEST`, `BUSY`, `NO_LEADER`, `NOT_LEADER` (it was forwarded to a peer that does not lead either),
   * `TIMEOUT` (no majority took it, and it is taken back), or the reason why the leader could not be asked
   */
  async publish(given: NacosPublish): Promise<void> {
    const { key, value, forwarded = false } = decodePublish(given);
    const request = { type: 'nacosPublish', key, value, forwarded: true } as const;
    await this.#change(() => this.#publish(key, value), request, forwarded);
  }

  /**
   * Resolves when the leader has removed `key`, before the others have.
   *
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `NOT_LEADER` (it was forwarded to a peer that does not lead either), or the reason why
   * the leader could not be asked
   */
  async remove({ key, forwarded = false }: NacosRemove): Promise<void> {
    const remove = (): Promise<string | null> =>
      this.#submit((core, now) => nacosDatums(core).remove(key, now));
    await this.#change(remove, { type: 'nacosRemove', key, forwarded: true }, forwarded);
  }

  /** A publish of this peer has ended. */
  ended({ write, error }: Pick<NacosWrittenOutput, 'write' | 'error'>): void {
    const waiter = this.#open.get(write);
    this.#open.delete(write);
    if (error === null) waiter?.resolve();
    else waiter?.reject(error);
  }

  /** Ends all waiting publishes with `error`. */
  abortAll(error: RaftError): void {
    for (const write of [...this.#open.keys()]) this.ended({ write, error });
  }

  /** Makes a change in its turn. If `change` returns a leader, sends it `request` instead, unless that came from another peer. */
  async #change(
    change: () => Promise<string | null>,
    request: RaftRequest,
    wasForwarded: boolean,
  ): Promise<void> {
    const leader = await this.#inTurn(change);
    if (leader === null) return;
    if (wasForwarded)
      throw new RaftError('NOT_LEADER', `this peer does not lead; as far as it knows, ${leader} does`);
    decodeDoneReply(await this.#ask(leader, request));
  }

  /**
   * Makes changes one at a time, as an original leader does. Each publish adds to the term. A leader that went on without a majority would
   * later return with a higher term than its successor, and delete what that one accepted.
   */
  #inTurn(change: () => Promise<string | null>): Promise<string | null> {
    if (this.#waiting >= MAX_WAITING)
      return Promise.reject(new RaftError('BUSY', 'too many changes are waiting for their turn'));
    this.#waiting++;
    const known = this.#unanswered;
    const changed = this.#turn.then(() => {
      this.#waiting--;
      if (this.#unanswered === known) return change();
      throw new RaftError('TIMEOUT', 'failed to notify majority while this change waited for its turn');
    });
    this.#turn = changed.catch(() => {});
    return changed;
  }

  /** @returns the leader to forward to, or null once a majority has the value */
  async #publish(key: string, value: NacosValue): Promise<string | null> {
    const outcome = await this.#submit((core, now) => {
      const datums = nacosDatums(core);
      const former = datums.get(key);
      const write = datums.publish(key, value, now);
      // In an object, because a promise by itself would be awaited before the output that resolves it is carried out.
      return 'write' in write
        ? { former, datum: datums.get(key) as NacosDatum, written: this.#written(write.write) }
        : write;
    });
    if ('forwardTo' in outcome) return outcome.forwardTo;
    try {
      await outcome.written;
      return null;
    } catch (error) {
      if (isUnanswered(error)) this.#unanswered = error;
      // Otherwise a value that the peers reject would stay in every heartbeat. This fails only if the node has stopped.
      await this.#submit((core, now) => nacosDatums(core).rollBack(outcome.datum, outcome.former, now)).catch(
        () => {},
      );
      throw error;
    }
  }

  #written(write: number): Promise<void> {
    const written = new Promise<void>((resolve, reject) => this.#open.set(write, { resolve, reject }));
    // If the save before it fails, the caller gets that error, and nobody awaits this promise.
    written.catch(() => {});
    return written;
  }
}

/** Whether a publish failed because peers did not respond. A rejected value, by contrast, says nothing about the next one. */
function isUnanswered(error: unknown): error is RaftError {
  if (!(error instanceof RaftError) || error.code !== 'TIMEOUT') return false;
  return error.cause === undefined || NO_RESPONSE.has((error.cause as RaftError).code);
}
