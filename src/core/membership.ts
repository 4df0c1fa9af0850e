import { checkOption } from './errors.ts';
import { nodeIdKey } from './node-id.ts';

/** One member of the cluster. */
export interface Member {
  /**
   * The node id: an address or name that the transport can reach, usually `host:port`. 1 to 300 characters,
   * without whitespace.
   */
  readonly ip: string;
  /**
   * Election priority, an integer from 0 to 1000. Higher priorities campaign first; a node with priority 0
   * can vote, but never leads. A returning `RaftNode` does not take over from a leader with a lower priority.
   * @default 1
   */
  readonly priority?: number;
  /**
   * Whether this is a non-voting member, which receives heartbeats and events but never leads.
   * @default false
   */
  readonly observer?: boolean;
}

/** The member list from one node's point of view. */
export interface Standpoint {
  /** The member that represents this node, or null if the node is not a member. */
  readonly self: Required<Member> | null;
  /** The ids of all other members. */
  readonly others: readonly string[];
  /** The ids of all other voters. */
  readonly otherVoters: readonly string[];
}

/** An immutable member list. Many peer sets can share one through `RaftPeerSetOptions.members`. */
export class Membership {
  /** All members, with the defaults filled in. */
  readonly members: readonly Required<Member>[];
  /** The ids of all members. */
  readonly ips: readonly string[];
  /** The voting members. */
  readonly voters: readonly Required<Member>[];
  readonly #places: ReadonlyMap<string, number>;
  readonly #standpoints = new Map<string, Standpoint>();

  /** @internal Creates a member list without validating it. Use `Membership.of` for untrusted input. */
  constructor(members: readonly Required<Member>[]) {
    this.members = members;
    this.ips = members.map(({ ip }) => ip);
    this.voters = members.filter(({ observer }) => !observer);
    this.#places = new Map(
      [...this.ips.map(nodeIdKey), ...this.ips].map((ip, at) => [ip, at % this.ips.length]),
    );
  }

  /**
   * Validates a member list.
   * @throws RaftError `BAD_OPTION` for an invalid or duplicate member
   */
  static of(members: readonly (string | Member)[]): Membership {
    return new Membership(checkMembers(members));
  }

  /** Returns the index of `ip` in the member list. Any spelling of the id matches. */
  placeOf(ip: string): number | undefined {
    return this.#places.get(ip) ?? this.#places.get(nodeIdKey(ip));
  }

  /** Returns the member whose id is `ip`, or null. */
  member(ip: string): Required<Member> | null {
    const place = this.placeOf(ip);
    return place === undefined ? null : (this.members[place] as Required<Member>);
  }

  /** Returns the member list from the point of view of `ip`, which does not have to be a member. */
  seenBy(ip: string): Standpoint {
    let standpoint = this.#standpoints.get(ip);
    if (standpoint === undefined) {
      const own = this.member(ip)?.ip;
      standpoint = {
        self: this.member(ip),
        others: this.ips.filter((other) => other !== own),
        otherVoters: this.voters.filter((other) => other.ip !== own).map((other) => other.ip),
      };
      this.#standpoints.set(ip, standpoint);
    }
    return standpoint;
  }
}

export const MAX_PRIORITY = 1_000;

function checkMembers(given: readonly (string | Member)[]): readonly Required<Member>[] {
  checkOption('members', Array.isArray(given), 'an array of node ids');
  const members = given.map((member, at) => checkMember(`members[${at}]`, member));
  const ips = members.map(({ ip }) => ip);
  checkOption('members', new Set(ips.map(nodeIdKey)).size === ips.length, 'unique node ids', ips);
  return members;
}

/**
 * Validates a member and fills in its defaults.
 * @throws RaftError `BAD_OPTION`, with `name` as the option name in the message
 */
export function checkMember(name: string, given: string | Member): Required<Member> {
  const {
    ip,
    priority = 1,
    observer = false,
  }: Member = typeof given === 'object' && given !== null ? given : { ip: given };
  const isPriority = Number.isInteger(priority) && priority >= 0 && priority <= MAX_PRIORITY;
  checkOption(`${name}.priority`, isPriority, 'an integer from 0 to 1000', priority);
  checkOption(`${name}.observer`, typeof observer === 'boolean', 'true or false', observer);
  return { ip: checkIp(`${name}.ip`, ip), priority, observer };
}

/** The maximum length of a node id, which allows for a host name, a port and a path. */
export const MAX_IP_LENGTH = 300;

/**
 * Validates a node id.
 * @throws RaftError `BAD_OPTION`, with `name` as the option name in the message
 */
export function checkIp(name: string, ip: unknown): string {
  const isIp =
    typeof ip === 'string' && ip.length > 0 && ip.length <= MAX_IP_LENGTH && !/[\s\p{Cc}]/u.test(ip);
  const expected = `a node id such as 'host:port' (1 to ${MAX_IP_LENGTH} characters, no whitespace)`;
  checkOption(name, isIp, expected, ip);
  return ip as string;
}
