import type { Member } from '../../core/membership.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { findMember } from '../../core/node-id.ts';
import { decodePeerReply } from '../../wire/decode.ts';
import { decodeGroupReplies } from '../../wire/groups.ts';
import type { Unreached } from '../../wire/voting-status.ts';
import type { RaftWarning } from '../health/warnings.ts';
import { shortError } from '../short-error.ts';
import type { GateClient, GateOptions } from './client.ts';

const FAILURES_BEFORE_WARNING = 5;

/** Without an `id`, the receiver would take this for its own probe, and overlook a duplicate node id. */
const NODE_REQUEST = { type: 'peer', id: 1 } as const;

/** A host accepts `peer` only in a batch, which it answers even if the group is unknown. */
const HOST_REQUEST: RaftRequest = {
  type: 'groups',
  requests: [{ group: 'raftbeat:send-check', request: NODE_REQUEST }],
};

/** A running node or host. */
export interface Sender {
  readonly isHost: boolean;
  readonly members: () => readonly Required<Member>[];
  /** Whether `ip` is the leader, or on a host, the leader of any group. */
  readonly follows: (ip: string) => boolean;
  /** Whether `ip` has answered one of the protocol's requests since this start. */
  readonly hasAnswered: (ip: string) => boolean;
  readonly warn: (warning: RaftWarning) => void;
}

/**
 * Finds out, once per start, whether a follower can call its peers. A follower only answers requests, so one
 * that cannot send looks healthy until it has to win an election.
 */
export class SendCheck {
  readonly #options: GateOptions;
  readonly #sender: Sender;
  readonly #client: GateClient;
  readonly #reached = new Set<string>();
  readonly #failures = new Map<string, { readonly reason: string; readonly whileFollowed: number }>();
  #nextCallsAt = -Infinity;
  #hasWarned = false;
  #hasPassed = false;

  constructor(options: GateOptions, sender: Sender, client: GateClient) {
    this.#options = options;
    this.#sender = sender;
    this.#client = client;
  }

  get hasPassed(): boolean {
    return this.#hasPassed;
  }

  /** The voters that keep the check from passing. */
  unreached(): readonly Unreached[] {
    return this.#evaluate().map((ip) => ({ ip, reason: this.#failures.get(ip)?.reason ?? 'no reply yet' }));
  }

  /** Calls the voters that have not answered, at most once per election timeout. */
  onHeartbeat(): void {
    const { clock, timing } = this.#options;
    if (clock.now() < this.#nextCallsAt) return;
    const pending = this.#evaluate();
    if (pending.length > 0) this.#nextCallsAt = clock.now() + timing.leaderTimeoutMs;
    for (const ip of pending) void this.#call(ip);
  }

  /**
   * Returns the voters to call, and passes the check once this node could win without any one of those that
   * have answered. Reaching the leader alone proves nothing: a WebSocket reuses the leader's connection.
   */
  #evaluate(): readonly string[] {
    const { members, follows, hasAnswered } = this.#sender;
    const voters = members().filter(({ observer }) => !observer);
    const self = findMember(voters, this.#options.ip);
    const peers = voters.filter((voter) => voter !== self).map(({ ip }) => ip);
    if (self === undefined || self.priority === 0 || !peers.some(follows)) return [];
    const pending = peers.filter((ip) => !this.#reached.has(ip) && !hasAnswered(ip));
    const quorum = Math.floor(voters.length / 2) + 1;
    this.#hasPassed ||= pending.length === 0 || peers.length - pending.length >= quorum;
    return this.#hasPassed ? [] : pending;
  }

  async #call(ip: string): Promise<void> {
    try {
      if (this.#sender.isHost) decodeGroupReplies(await this.#client.ask(ip, HOST_REQUEST), 1);
      else decodePeerReply(await this.#client.ask(ip, NODE_REQUEST));
      this.#reached.add(ip);
    } catch (error) {
      if (!this.#client.isClosed) this.#onFailure(ip, shortError(error));
    }
  }

  /** Only a leader is known to be running, so a failed call to another peer never causes a warning. */
  #onFailure(ip: string, reason: string): void {
    const whileFollowed = this.#sender.follows(ip) ? (this.#failures.get(ip)?.whileFollowed ?? 0) + 1 : 0;
    this.#failures.set(ip, { reason, whileFollowed });
    if (whileFollowed < FAILURES_BEFORE_WARNING || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#sender.warn({
      code: 'CANNOT_SEND',
      message:
        `${this.#options.ip} receives heartbeats from ${ip} but cannot call it, so it may be unable to take over (${reason}). ` +
        "Check this node's transport and its peers' addresses before you restart another node. If it should only accept connections, give it priority 0",
    });
  }
}
