import type { RaftCore } from '../../core/core.ts';
import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { type NacosDatums, NO_RESPONSE } from '../../core/nacos/datums.ts';
import { parseServiceKey } from '../../core/nacos/keys.ts';
import type { NacosDatum, NacosPublish, NacosRemove, NacosValue } from '../../core/nacos/messages.ts';
import { checkIdentity, completeService } from '../../core/nacos/services.ts';
import { checkPublish } from '../../core/nacos/values.ts';
import type { NacosWrittenOutput } from '../../core/outputs.ts';
import type { Submit } from '../../runtime/driving/mailbox.ts';
import { decodeDoneReply, decodeNacosDatumsReply, decodePublish } from '../../wire/nacos.ts';

const MAX_QUEUED = 1_000;

/** Sends a request with a deadline; see `RpcClient`. */
type Ask = (to: string, request: RaftRequest) => Promise<unknown>;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Returns the core's Nacos datums. @throws RaftError `UNSUPPORTED` unless the node has `rules: 'nacos'` */
export function nacosDatums(core: RaftCore): NacosDatums {
  if (core.nacosDatums !== null) return core.nacosDatums;
  throw new RaftError('UNSUPPORTED', `Nacos data requires rules: 'nacos'`);
}

/** Queues Nacos writes, and either runs them locally or forwards them to the leader. */
export class NacosRegistry {
  readonly #core: RaftCore;
  readonly #submit: Submit;
  readonly #ask: Ask;
  readonly #pending = new Map<number, Waiter>();
  /** Resolves when the last queued write has finished. */
  #queue: Promise<unknown> = Promise.resolve();
  #queued = 0;
  /** The error of the last publish that timed out because peers did not respond. */
  #unanswered: RaftError | null = null;

  constructor(core: RaftCore, submit: Submit, ask: Ask) {
    this.#core = core;
    this.#submit = submit;
    this.#ask = ask;
  }

  /** The core's Nacos datums. @throws RaftError `UNSUPPORTED` unless the node has `rules: 'nacos'` */
  get datums(): NacosDatums {
    return nacosDatums(this.#core);
  }

  /**
   * Publishes a value, and resolves when a quorum has the value.
   *
   * @throws RaftError `BAD_REQUEST`, `BUSY`, `NO_LEADER`, `NOT_LEADER` (forwarded to a node that is not the
   *   leader), `TIMEOUT` (no quorum; the value is rolled back), or a transport error
   */
  async publish(given: NacosPublish): Promise<void> {
    const { key, value, forwarded = false } = decodePublish(given);
    const request = { type: 'nacosPublish', key, value, forwarded: true } as const;
    await this.#writeOrForward(() => this.#publish(key, value), request, forwarded);
  }

  /**
   * @internal
   * Publishes a value of this node's application. Unlike a peer's write, it passes through `completeService`.
   * That happens before it is forwarded, because the leader may be a Nacos server.
   */
  async publishOwn(given: NacosPublish): Promise<void> {
    const { key, value } = decodePublish(given);
    const request = { type: 'nacosPublish' as const, key, value, forwarded: true };
    // Read the instances only when the write leaves the queue, because an earlier write may change them.
    const change = async (): Promise<string | null> => {
      const datums = await this.#instanceSource(key);
      checkPublish(key, value);
      checkIdentity(key, value);
      request.value = completeService(key, value, datums);
      return this.#publish(key, request.value);
    };
    await this.#writeOrForward(change, request, false);
  }

  /**
   * Removes `key`. Resolves as soon as the leader has removed the key, without waiting for the followers.
   *
   * @throws RaftError `BAD_REQUEST`, `NO_LEADER`, `NOT_LEADER` (forwarded to a node that is not the leader),
   *   or a transport error
   */
  async remove({ key, forwarded = false }: NacosRemove): Promise<void> {
    const remove = (): Promise<string | null> =>
      this.#submit((core, now) => nacosDatums(core).remove(key, now));
    await this.#writeOrForward(remove, { type: 'nacosRemove', key, forwarded: true }, forwarded);
  }

  /** Settles a local publish. */
  ended({ write, error }: Pick<NacosWrittenOutput, 'write' | 'error'>): void {
    const waiter = this.#pending.get(write);
    this.#pending.delete(write);
    if (error === null) waiter?.resolve();
    else waiter?.reject(error);
  }

  /** Rejects all pending publishes with `error`. */
  abortAll(error: RaftError): void {
    for (const write of [...this.#pending.keys()]) this.ended({ write, error });
  }

  /**
   * Returns the datums from which to read a service's instances. A follower knows its leader before it has
   * fetched the leader's data, so it asks for an instance list that it still lacks.
   */
  async #instanceSource(key: string): Promise<Pick<NacosDatums, 'get'>> {
    const { datums } = this;
    const listKey = parseServiceKey(key)?.listKey;
    const { leader, self } = this.#core.peers;
    if (listKey === undefined || !datums.awaitsFetchOf(listKey)) return datums;
    if (leader === null || leader.ip === self.ip) return datums;
    const reply = decodeNacosDatumsReply(await this.#ask(leader.ip, { type: 'nacosGet', keys: [listKey] }));
    return { get: () => reply.datums[0] ?? datums.get(listKey) };
  }

  /**
   * Queues `change`. If `change` returns a leader's id, forwards `request` to that leader. A request is never
   * forwarded twice.
   */
  async #writeOrForward(
    change: () => Promise<string | null>,
    request: RaftRequest,
    wasForwarded: boolean,
  ): Promise<void> {
    const leader = await this.#enqueue(change);
    if (leader === null) return;
    if (wasForwarded)
      throw new RaftError('NOT_LEADER', `this node is not the leader; the last known leader is ${leader}`);
    decodeDoneReply(await this.#ask(leader, request));
  }

  /**
   * Runs writes one at a time, as Nacos does. Every publish raises the term. With concurrent publishes, a
   * partitioned leader could reach a higher term than its successor. When the partition healed, the old
   * leader would delete the successor's writes.
   */
  #enqueue(change: () => Promise<string | null>): Promise<string | null> {
    if (this.#queued >= MAX_QUEUED) return Promise.reject(new RaftError('BUSY', 'write queue is full'));
    this.#queued++;
    const known = this.#unanswered;
    const changed = this.#queue.then(() => {
      this.#queued--;
      if (this.#unanswered === known) return change();
      throw new RaftError('TIMEOUT', 'write not attempted: an earlier publish did not reach a quorum');
    });
    this.#queue = changed.catch(() => {});
    return changed;
  }

  /**
   * Publishes a value if this node is the leader, and resolves with null when a quorum has the value. On a
   * follower, resolves with the id of the leader to forward the write to.
   */
  async #publish(key: string, value: NacosValue): Promise<string | null> {
    const outcome = await this.#submit((core, now) => {
      const datums = nacosDatums(core);
      const previous = datums.get(key);
      const write = datums.publish(key, value, now);
      // Wrap the `written` promise in an object. If the promise were returned directly, `submit` would wait
      // for it too early: the core output that resolves the promise has not been processed yet.
      return 'write' in write
        ? { previous, datum: datums.get(key) as NacosDatum, written: this.#written(write.write) }
        : write;
    });
    if ('forwardTo' in outcome) return outcome.forwardTo;
    try {
      await outcome.written;
      return null;
    } catch (error) {
      if (isUnanswered(error)) this.#unanswered = error;
      // Roll the value back. Otherwise a value that the peers reject would stay in every heartbeat. The
      // rollback fails only if the node has stopped.
      await this.#submit((core, now) =>
        nacosDatums(core).rollBack(outcome.datum, outcome.previous, now),
      ).catch(() => {});
      throw error;
    }
  }

  #written(write: number): Promise<void> {
    const written = new Promise<void>((resolve, reject) => this.#pending.set(write, { resolve, reject }));
    // Prevent an unhandled rejection. If the preceding save fails, the caller gets the save's error and never
    // awaits this promise.
    written.catch(() => {});
    return written;
  }
}

/**
 * Whether a publish failed because peers did not respond, in which case the next publish will probably fail
 * too.
 */
function isUnanswered(error: unknown): error is RaftError {
  if (!(error instanceof RaftError) || error.code !== 'TIMEOUT') return false;
  return error.cause === undefined || NO_RESPONSE.has((error.cause as RaftError).code);
}
