import type { RaftError } from '../core/errors.js';
import type { RaftRequest } from '../core/messages.js';
import type { FetchPeerOutput, SendOutput } from '../core/outputs.js';
import { decodeDatumsReply, decodeKeysReply } from '../wire/data.js';
import { decodeBeatReply, decodePeerReply, decodeVoteReply } from '../wire/decode.js';
import { decodeDoneReply, decodeNacosDatumsReply } from '../wire/nacos.js';
import { createDebug } from './debug/debug.js';
import { toRaftError } from './errors.js';
import type { Input, Mailbox } from './mailbox.js';
import type { RpcClient } from './rpc-client.js';

const debug = createDebug('raftbeat:node');

/** Called when the core has the outcome of a request, with null or with the reason why there is no answer. */
type OnSettled = (error: RaftError | null) => void;

/** Sends the requests of a core to other peers, and hands each answer, or its absence, back to the core. */
export class Dispatcher {
  readonly #mailbox: Mailbox;
  readonly #rpc: RpcClient;
  /** The peers whose answers this one waits for while its store is empty. */
  readonly #pendingStateRequests = new Set<string>();
  /** The changes of Nacos data that wait until a peer has answered the one before them. */
  readonly #nacosQueues = new Map<string, RaftRequest[]>();
  /** The outcome of the last order to take over: null, or the reason why the other peer did not accept it. */
  transfer: Promise<RaftError | null> = Promise.resolve(null);

  constructor(mailbox: Mailbox, requests: RpcClient) {
    this.#mailbox = mailbox;
    this.#rpc = requests;
  }

  /** Sends a request, and hands over each answer. */
  send({ to, request }: SendOutput): void {
    switch (request.type) {
      case 'nacosCommit':
      case 'nacosDelete':
        for (const ip of to) this.#sendInOrder(ip, request);
        break;
      case 'transfer':
        this.transfer = new Promise((resolve) => this.#dispatch(to, request, resolve));
        break;
      default:
        this.#dispatch(to, request);
    }
  }

  /**
   * Asks another peer for its state. If the store of this peer is empty, it asks again and again. But it does not repeat a question that has no
   * answer yet, because the other peer may be busy. On a slow machine, processes that start together take seconds for their first answers.
   */
  fetchPeer({ from, id }: FetchPeerOutput): void {
    if (id === undefined) {
      this.#dispatch([from], { type: 'peer' });
      return;
    }
    if (this.#pendingStateRequests.has(from)) return;
    this.#pendingStateRequests.add(from);
    const onSettled = (): void => {
      this.#pendingStateRequests.delete(from);
    };
    this.#dispatch(
      [from],
      { type: 'peer', id, sender: this.#mailbox.core.peers.self.ip },
      onSettled,
      4 * this.#mailbox.core.timing.leaderTimeoutMs,
    );
  }

  /**
   * Sends changes to each peer one at a time, in the order of their terms. An original peer refuses a change that a later one has
   * overtaken. Its term then stays behind for good, and an outdated leader can win and delete what others have accepted.
   */
  #sendInOrder(to: string, change: RaftRequest): void {
    const waiting = this.#nacosQueues.get(to);
    if (waiting !== undefined) {
      waiting.push(change);
      return;
    }
    this.#nacosQueues.set(to, []);
    this.#sendChange(to, change);
  }

  #sendChange(to: string, change: RaftRequest): void {
    this.#dispatch([to], change, (error) => {
      // A silent peer would hold up each of them for a whole timeout. The next beat brings what it missed.
      const isSilent = error?.code === 'TIMEOUT' || error?.code === 'NOT_RUNNING';
      const next = isSilent ? undefined : this.#nacosQueues.get(to)?.shift();
      if (next === undefined) this.#nacosQueues.delete(to);
      else this.#sendChange(to, next);
    });
  }

  /** If the request is a beat for all others without data, publishes it. */
  #dispatch(
    to: readonly string[],
    request: RaftRequest,
    onSettled: OnSettled = () => {},
    deadlineMs?: number,
  ): void {
    const onFailure = (cause: unknown, ip: string): void => {
      const error = toRaftError(cause);
      debug('%s to %s failed: %s %s', request.type, ip, error.code, error.message);
      const reported = (): void => onSettled(error);
      this.#mailbox.deliver((core, now) => core.requestFailed(ip, request, error, now), reported, reported);
    };
    const onReply = (reply: unknown, from: string): void => {
      let input: Input<unknown>;
      try {
        input = inputOf(from, request, reply);
      } catch (cause) {
        onFailure(cause, from);
        return;
      }
      this.#mailbox.deliver(
        input,
        () => onSettled(null),
        (cause) => onFailure(cause, from),
      );
    };
    const isPlainHeartbeat = request.type === 'beat' && (request.data?.batches ?? []).length === 0;
    const isForAll = to.length > 1 && to.length === this.#mailbox.core.peers.others.length;
    if (isPlainHeartbeat && isForAll) this.#rpc.publish(to, request, onReply, onFailure);
    else this.#rpc.begin(to, request, onReply, onFailure, deadlineMs);
  }
}

/** Returns the input of the core for the answer of `from` to `request`. @throws RaftError if the answer is a refusal, or malformed */
export function inputOf(from: string, request: RaftRequest, raw: unknown): Input<void> {
  switch (request.type) {
    case 'vote': {
      const reply = decodeVoteReply(raw);
      return (core, now) => core.receivedVoteReply(from, reply, now);
    }
    case 'beat': {
      const reply = decodeBeatReply(raw);
      return (core, now) => core.receivedBeatReply(from, reply, now);
    }
    case 'keys': {
      const reply = decodeKeysReply(raw);
      return (core, now) => core.receivedKeys(from, request.from, reply, now);
    }
    case 'datums': {
      const reply = decodeDatumsReply(raw);
      return (core, now) => core.receivedDatums(from, request.keys, reply, now);
    }
    case 'nacosGet': {
      const { leader } = request;
      const reply = decodeNacosDatumsReply(raw);
      if (leader === undefined)
        return (core, now) => core.nacosDatums?.receivedSought(from, request, reply, now);
      return (core, now) => core.nacosDatums?.receivedDatums(leader.term, reply, now);
    }
    case 'nacosCommit':
      decodeDoneReply(raw);
      return (core, now) => core.nacosDatums?.receivedAck(from, request, now);
    case 'nacosDelete':
      decodeDoneReply(raw);
      return (core, now) => core.nacosDatums?.receivedDeleteAck(now);
    default: {
      const reply = decodePeerReply(raw);
      return (core, now) => core.receivedPeer(from, reply, now);
    }
  }
}
