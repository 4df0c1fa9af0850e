import { Membership } from './membership.ts';
import { nodeIdKey } from './node-id.ts';
import { type PeerSnapshot, RaftPeer } from './peer.ts';

/**
 * The maximum number of peers that can be admitted without being in the local member list. The limit is far
 * higher than the number of nodes that ever join at the same time.
 */
const MAX_UNLISTED = 1_000;

/** Milliseconds until a peer's next election and next heartbeat. */
export type Dues = Pick<PeerSnapshot, 'leaderDueMs' | 'heartbeatDueMs'>;

/** The last reported state of each member, and of admitted peers that are not in the local member list. */
export class PeerTable {
  membership: Membership = NO_MEMBERS;
  readonly #self: RaftPeer;
  readonly #freshDues: (() => Dues) | undefined;
  /** The members' states, in list order. An entry is null until that state is first needed. */
  #members: (RaftPeer | null)[] = [];
  #unlisted: Map<string, RaftPeer> | null = null;

  constructor(self: RaftPeer, freshDues?: () => Dues) {
    this.#self = self;
    this.#freshDues = freshDues;
  }

  /** Returns the last known state of `ip`, or undefined for an unknown peer. */
  find(ip: string): RaftPeer | undefined {
    const place = this.membership.placeOf(ip);
    if (place === undefined) return this.#unlisted?.get(nodeIdKey(ip));
    this.#members[place] ??= this.#fresh(this.membership.ips[place] ?? ip);
    return this.#members[place];
  }

  /** Returns the spelling under which `ip` is known, or undefined for an unknown peer. */
  idOf(ip: string): string | undefined {
    return (this.membership.member(ip) ?? this.#unlisted?.get(nodeIdKey(ip)))?.ip;
  }

  #fresh(ip: string): RaftPeer {
    return Object.assign(new RaftPeer(ip), this.#freshDues?.());
  }

  /** Returns all peers with a recorded state. */
  all(): readonly RaftPeer[] {
    const members = this.#members.filter((peer) => peer !== null);
    return this.#unlisted === null ? members : [...members, ...this.#unlisted.values()];
  }

  others(): readonly RaftPeer[] {
    return this.all().filter((peer) => peer !== this.#self);
  }

  contains(ip: string): boolean {
    return this.membership.placeOf(ip) !== undefined || this.#unlisted?.has(nodeIdKey(ip)) === true;
  }

  /** Accepts messages from `ip` until the next membership change. */
  admit(ip: string): void {
    if (this.contains(ip)) return;
    this.#unlisted ??= new Map();
    if (this.#unlisted.size < MAX_UNLISTED) this.#unlisted.set(nodeIdKey(ip), new RaftPeer(ip));
  }

  /** Replaces the member list. Nodes that remain members keep their state. */
  setMembers(membership: Membership): void {
    this.#members = membership.ips.map((ip) => (ip === this.#self.ip ? this.#self : this.#lastKnown(ip)));
    this.#unlisted = null;
    this.membership = membership;
  }

  /**
   * Returns the recorded state of `ip`. If there is none, returns null, or a new state if the `freshDues`
   * callback is set. That callback draws random numbers, so the state is created now rather than on first
   * use, to keep the order of the draws deterministic.
   */
  #lastKnown(ip: string): RaftPeer | null {
    const place = this.membership.placeOf(ip);
    const known = place === undefined ? this.#unlisted?.get(nodeIdKey(ip)) : this.#members[place];
    return known ?? (this.#freshDues === undefined ? null : this.#fresh(ip));
  }
}

const NO_MEMBERS = new Membership([]);
