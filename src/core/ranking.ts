import { nodeIdKey } from './node-id.ts';
import type { RaftPeerSet } from './peer-set.ts';
import type { Timing } from './timing.ts';

export interface Ranked {
  readonly ip: string;
  readonly priority: number;
}

/**
 * Returns the zero-based position of `ip` in the campaign order. Nodes that agree on the term and the last
 * leader compute the same order, which avoids split votes (section 3, ranked timeouts). Higher priorities go
 * first, a hash of term and id breaks ties, and the last leader goes last. Nodes with priority 0 never
 * delay a node with a higher priority.
 *
 * @param group the name of the group. It changes the hash, so that the leaders of many groups are spread over
 *   all peers
 * @returns a position below the number of voters; 0 for an `ip` that is not among them
 */
export function rankOf(
  ip: string,
  voters: readonly Ranked[],
  lastLeader: string | null,
  term: number,
  group: string = '',
): number {
  const own = voters.find((voter) => voter.ip === ip);
  if (own === undefined) return 0;
  const election = `${group}${term}`;
  const rivals = own.priority > 0 ? voters.filter(({ priority }) => priority > 0) : voters;
  return rivals.filter((other) => comesBefore(other, own, lastLeader, election)).length;
}

/** The number of attempts before the backoff starts: two pre-votes and two elections. */
const TRIES_BEFORE_BACKOFF = 4;

/** Decides when this node campaigns: in rank order (D16), or at random under the Nacos rules. */
export class ElectionTimeouts {
  readonly #peers: RaftPeerSet;
  readonly #timing: Timing;
  readonly random: () => number;
  readonly #group: string;
  #term = -1;
  #lastLeader: string | null = null;
  #voters: readonly Ranked[] = [];
  #rank = 0;
  /** The number of pre-votes and elections that this node has started since it last knew of a leader. */
  #tries = 0;

  constructor(peers: RaftPeerSet, timing: Timing, random: () => number, group: string = '') {
    this.#peers = peers;
    this.#timing = timing;
    this.random = random;
    this.#group = group;
  }

  /**
   * Returns the time at which this node campaigns, given that no node may campaign before the time `base`.
   * The node whose id is `leader` ranks last. That id defaults to the id of the last known leader.
   */
  after(base: number, leader?: string): number {
    if (this.#peers.isNacos) return base + this.random() * this.#timing.randomMs;
    if (this.#peers.isAlone) return base;
    return base + (this.#currentRank(leader) + this.random() / 4) * this.#timing.staggerMs;
  }

  /**
   * Returns the time at which this node campaigns after the leader disconnected at `now` (D17). The first
   * node in rank campaigns immediately.
   */
  afterRelease(now: number): number {
    return now + this.#currentRank() * this.#timing.staggerMs;
  }

  /** Resets the backoff, because a leader is known. */
  succeeded(): void {
    this.#tries = 0;
  }

  /**
   * Returns the time at which to retry an election that starts at `now`: after a round trip plus jitter.
   * After a few attempts the wait doubles each time, up to half the election timeout. Otherwise replies on a
   * slow machine could always arrive too late, and the retries would add to the machine's load.
   */
  retryAfter(now: number): number {
    const { requestTimeoutMs, leaderTimeoutMs, randomMs } = this.#timing;
    const tripMs = Math.min(
      requestTimeoutMs * 2 ** Math.max(0, ++this.#tries - TRIES_BEFORE_BACKOFF),
      leaderTimeoutMs / 2,
    );
    return now + tripMs + this.random() * Math.max(randomMs, tripMs);
  }

  /**
   * Returns this node's rank. The rank is cached, because every heartbeat needs it and computing it hashes
   * all voters.
   */
  #currentRank(leaderIp: string | null = this.#peers.lastLeader?.ip ?? null): number {
    const { self, voters } = this.#peers;
    if (this.#term === self.term && this.#lastLeader === leaderIp && this.#voters === voters)
      return this.#rank;
    this.#term = self.term;
    this.#lastLeader = leaderIp;
    this.#voters = voters;
    this.#rank = rankOf(self.ip, voters, leaderIp, self.term, this.#group);
    return this.#rank;
  }
}

function comesBefore(a: Ranked, b: Ranked, lastLeader: string | null, election: string): boolean {
  if (a === b || a.ip === lastLeader) return false;
  if (b.ip === lastLeader) return true;
  if (a.priority !== b.priority) return a.priority > b.priority;
  const byHash = hash(`${election}:${nodeIdKey(a.ip)}`) - hash(`${election}:${nodeIdKey(b.ip)}`);
  return byHash === 0 ? a.ip < b.ip : byHash < 0;
}

/**
 * Computes the FNV-1a hash, with a final mixing step. Without that step, node ids that differ in one digit
 * would be in the same order in every term.
 */
export function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x01000193);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return (value ^ (value >>> 16)) >>> 0;
}
