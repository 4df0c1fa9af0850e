import type { RaftError } from '../../core/errors.ts';
import type { BeatReply, RaftRequest } from '../../core/messages.ts';
import type { FetchPeerOutput, SendOutput } from '../../core/outputs.ts';
import { decodeDatumsReply, decodeKeysReply } from '../../wire/data.ts';
import { decodeBeatReply, decodePeerReply, decodeVoteReply } from '../../wire/decode.ts';
import { checkEcho } from '../../wire/error-reply.ts';
import { decodeDoneReply, decodeNacosDatumsReply } from '../../wire/nacos.ts';
import { createDebug } from '../../workarounds/esbuild/debug.ts';
import { toRaftError } from '../errors.ts';
import type { MessageChecker } from '../health/message-checker.ts';
import type { Input, Mailbox } from './mailbox.ts';
import type { RpcClient } from './rpc-client.ts';

const debug = createDebug('raftbeat:node');

/** Called after the core has processed the outcome of a request; `error` is null on success. */
type OnSettled = (error: RaftError | null) => void;

/** Sends a core's requests, and feeds replies and failures back to it. */
export class Dispatcher {
  readonly #mailbox: Mailbox;
  readonly #rpc: RpcClient;
  readonly #checker: MessageChecker | null;
  /** For each peer, the latest unanswered state request that this node sent while joining. */
  readonly #pendingStateRequests = new Map<string, { repeatAt: number; readonly waitMs: number }>();
  /** The process id in the latest state request from each member. */
  readonly #queryIds = new Map<string, number>();
  /** For each peer, the Nacos changes that are queued until the peer acknowledges the previous change. */
  readonly #nacosQueues = new Map<string, RaftRequest[]>();
  /** The peers whose latest heartbeat reply reported a failed job. */
  readonly peersWithFailedJob: Set<string> = new Set();
  /** For each peer, the `hasJobs` field of its latest heartbeat reply. */
  readonly peerHasJobs: Map<string, boolean | undefined> = new Map();
  /** The outcome of the latest leadership transfer request: null if it was accepted. */
  transfer: Promise<RaftError | null> = Promise.resolve(null);

  constructor(mailbox: Mailbox, requests: RpcClient, checker: MessageChecker | null) {
    this.#checker = checker;
    this.#mailbox = mailbox;
    this.#rpc = requests;
  }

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
   * Fetches a peer's state. The request of a joining node gets a long deadline, because processes that start
   * together on a slow machine can take seconds to reply. It may also have been lost, so it is repeated before
   * that deadline, with a backoff that keeps only a few requests in flight.
   */
  fetchPeer({ from, id }: FetchPeerOutput): void {
    if (id === undefined) {
      this.#dispatch([from], { type: 'peer' });
      return;
    }
    const { state, timing, peers } = this.#mailbox.core;
    const last = this.#pendingStateRequests.get(from);
    if (last !== undefined && state.now < last.repeatAt) return;
    const waitMs =
      last === undefined ? timing.heartbeatMs : Math.min(2 * last.waitMs, timing.leaderTimeoutMs);
    const pending = { repeatAt: state.now + waitMs, waitMs };
    this.#pendingStateRequests.set(from, pending);
    const onSettled: OnSettled = (error) => {
      const latest = this.#pendingStateRequests.get(from);
      if (latest === pending) this.#pendingStateRequests.delete(from);
      // The reply to an earlier request may begin the next phase of joining, which must not wait for the backoff.
      else if (latest !== undefined && error === null) latest.repeatAt = -Infinity;
    };
    this.#dispatch(
      [from],
      { type: 'peer', id, sender: peers.self.ip },
      onSettled,
      4 * timing.leaderTimeoutMs,
    );
  }

  /**
   * Handles a state request from a peer. If `id` shows that the peer has just started, this node gives up on
   * its own pending state request to that peer, so that a new request can be sent immediately. A broker or
   * firewall may have dropped the pending request. Waiting for the backoff would delay the first election by up
   * to an election timeout.
   */
  onQuery(sender: string, id: number): void {
    const { peers } = this.#mailbox.core;
    const ip = peers.spelled(sender);
    if (!peers.isListed(ip) || this.#queryIds.get(ip) === id) return;
    this.#queryIds.set(ip, id);
    this.#pendingStateRequests.delete(ip);
  }

  /**
   * Sends Nacos changes one at a time, in term order. A Nacos server rejects a change that arrives out of
   * order. The server's term then lags permanently, which lets a stale leader win an election and delete
   * acknowledged data.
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
      // Drop the queue of an unresponsive peer. Otherwise each queued change would take a full timeout. The
      // next heartbeat brings the peer up to date.
      const isSilent = error?.code === 'TIMEOUT' || error?.code === 'NOT_RUNNING';
      const next = isSilent ? undefined : this.#nacosQueues.get(to)?.shift();
      if (next === undefined) this.#nacosQueues.delete(to);
      else this.#sendChange(to, next);
    });
  }

  #noteJobState(ip: string, { jobFailed, hasJobs }: BeatReply): void {
    this.peerHasJobs.set(ip, hasJobs);
    if (jobFailed === true) this.peersWithFailedJob.add(ip);
    else this.peersWithFailedJob.delete(ip);
  }

  /** Uses a broadcast for a heartbeat that carries no data and goes to every peer. */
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
        const decode = (): Input<void> => inputOf(from, request, reply);
        input = this.#checker === null ? decode() : this.#checker.readReply(from, request, reply, decode);
      } catch (cause) {
        onFailure(cause, from);
        return;
      }
      if (request.type === 'beat') this.#noteJobState(from, reply as BeatReply);
      this.#mailbox.deliver(
        input,
        () => {
          onSettled(null);
          if (request.type === 'beat' && this.peerHasJobs.get(from)) this.#mailbox.onPeerWithJobs();
        },
        (cause) => onFailure(cause, from),
      );
    };
    const isPlainHeartbeat = request.type === 'beat' && (request.data?.batches ?? []).length === 0;
    const isForAll = to.length > 1 && to.length === this.#mailbox.core.peers.others.length;
    if (isPlainHeartbeat && isForAll) this.#rpc.publish(to, request, onReply, onFailure);
    else this.#rpc.begin(to, request, onReply, onFailure, deadlineMs);
  }
}

/** Decodes a reply into an input for the core. @throws RaftError if the reply is an error or is malformed */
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
      if (request.type === 'peer') checkEcho('id', request.id, reply.id);
      return (core, now) => core.receivedPeer(from, reply, now);
    }
  }
}
