import { MAX_IP_LENGTH } from '../../core/membership.ts';
import { Fields } from '../../wire/fields.ts';
import { REJOIN_STEPS } from './warnings.ts';

/**
 * How many unknown senders to report. The limit is needed because, without a secret, a client can use any
 * number of names.
 */
const MAX_REPORTED = 20;

/**
 * How many requests from one sender must be rejected before the warning is emitted. The first rejections are
 * not reported, because a member that was just added is briefly unknown to some nodes.
 */
const WARN_AT_REJECTION = 3;

const IF_WIPED = `If this node belonged to that cluster and has lost its store, ${REJOIN_STEPS}`;

/** Explains why the voter `ip` stays out of elections, and how to end that. */
export function unlistedLeaderText(ip: string, leader: string): string {
  return (
    `${ip} neither leads nor votes while it gets heartbeats from ${leader}, a leader that is not in its member list. ` +
    `Give all members the same list, and stop ${leader} if you have removed it. If ${leader} belongs to another cluster, remove ${ip} from that cluster's list`
  );
}

/**
 * Emits one warning for each sender that is not a member. The warning shows the sender's member list and this
 * node's member list.
 */
export class UnknownPeerDetector {
  readonly #warn: (message: string) => void;
  readonly #rejections = new Map<string, number>();
  /** Counted separately, because a sender may have been reported before it became a leader. */
  readonly #heartbeats = new Map<string, number>();

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /**
   * @param request the raw request, which has passed decoding
   * @param members the local member list
   * @param mayBeWiped whether this node would have founded its own cluster after losing its store
   */
  onRejected(sender: string, request: unknown, members: readonly string[], mayBeWiped = false): void {
    if (!this.#isDue(sender)) return;
    const ifWiped = mayBeWiped && members.length === 1 ? `. ${IF_WIPED}` : '';
    this.#warn(
      `${sender} is sending requests but is not a member: it ${describeMembers(request)}; this node lists ${members.join(', ')}. ` +
        `If you are adding it, or it belongs to this cluster, give all members the same list. Otherwise, stop it${ifWiped}`,
    );
  }

  /** Reports a heartbeat that makes the voter `ip` yield to its sender. */
  onUnlistedLeader(ip: string, sender: string, request: unknown, members: readonly string[]): void {
    if (this.#isDue(sender, this.#heartbeats))
      this.#warn(
        `${unlistedLeaderText(ip, sender)}. ${sender} ${describeMembers(request)}; this node lists ${members.join(', ')}`,
      );
  }

  /** Reports a heartbeat that was rejected because its sender is an observer in this node's member list. */
  onForeignLeader(sender: string): void {
    if (this.#isDue(sender))
      this.#warn(
        `${sender} is an observer here, but leads another cluster that lists this node. ${IF_WIPED}`,
      );
  }

  #isDue(sender: string, counts: Map<string, number> = this.#rejections): boolean {
    const count = (counts.get(sender) ?? 0) + 1;
    if (count === 1 && counts.size >= MAX_REPORTED) return false;
    counts.set(sender, count);
    return count === WARN_AT_REJECTION;
  }
}

/**
 * Describes the member list in a request. A sender includes its list once one of its requests has been
 * rejected.
 */
function describeMembers(request: unknown): string {
  try {
    const members = new Fields(request, 'request', 'BAD_REQUEST').texts('members', 1_000, MAX_IP_LENGTH);
    return `lists ${members.filter((ip) => /^[^\s\p{Cc}]+$/u.test(ip)).join(', ')}`;
  } catch {
    return 'did not send its member list';
  }
}
