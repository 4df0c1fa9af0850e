import type { RaftErrorCode } from '../errors.ts';
import type { BeatReply, VoteReply } from '../messages.ts';
import type { RaftPeerSet } from '../peer-set.ts';
import type { Timing } from '../timing.ts';
import type { Datums } from './datums.ts';
import { canLead } from './members.ts';
import { isRejection } from './progress.ts';
import type { Replication } from './replication.ts';

/** For how many election timeouts a successor counts as running after its last response. */
const RESPONSE_TIMEOUTS = 2;

/** The parts of a node that an interim leadership depends on. */
interface InterimHost {
  readonly peers: RaftPeerSet;
  readonly timing: Timing;
  readonly datums: Datums;
  readonly replication: Replication;
  /** Whether this node, as leader, restores the vote of a voter that lost its store. */
  readonly readmit: boolean;
}

/**
 * Lets a voter with priority 0 pass its data on to a successor, which is a voter that can lead (section 4,
 * interim leader). To do so, the voter wins an election, replicates its log, and transfers leadership. The
 * application sees no leader in the meantime.
 *
 * Counterexample without this: leader A commits a write with node C, which has priority 0, and then crashes.
 * Node C denies node B its vote because B lacks that write, and there is no leader that could send it to B.
 */
export class InterimLeadership {
  /** Until this time, a running successor is known to depend on this node. */
  neededUntil: number = -Infinity;
  readonly #host: InterimHost;

  constructor(host: InterimHost) {
    this.#host = host;
  }

  /**
   * Whether a voter with priority 0 may campaign. In term 0 there has been no leader yet, so no successor can
   * have missed anything.
   */
  get isPossible(): boolean {
    const { self, voters } = this.#host.peers;
    return self.term > 0 && voters.some(canLead);
  }

  /** Whether a successor that cannot win an election by itself has responded recently. */
  isNeeded(now: number): boolean {
    return now < this.neededUntil;
  }

  /**
   * Whether this node is an interim leader to which no successor responds. If it kept leading, its followers
   * would deny their votes to a candidate that can reach them, but cannot reach this node.
   */
  mustStepDown(now: number): boolean {
    return this.#host.peers.isInterimLeader && !this.isNeeded(now);
  }

  /** Handles a reply to this node's campaign. A successor grants the pre-vote only if it lacks data. */
  onVoteReply(from: string, { granted, learner }: VoteReply, now: number): void {
    if (granted || learner !== undefined) this.#onResponse(from, learner, now);
  }

  /** Handles a failed request. A successor that lacks a store or the member list rejects every request. */
  onFailure(to: string, code: RaftErrorCode, now: number): void {
    if (isRejection(code)) this.#onResponse(to, undefined, now);
  }

  /**
   * Handles a heartbeat acknowledgement.
   *
   * @returns whether this node is an interim leader that must now transfer leadership, because `from` is a
   *   successor that has the whole log and may vote
   */
  onHeartbeatReply(from: string, { learner }: BeatReply, now: number): boolean {
    const { peers, datums, replication } = this.#host;
    if (!peers.isInterimLeader) return false;
    this.#onResponse(from, learner, now);
    const isUpToDate = !replication.isExcluded(from) && replication.match(from) >= datums.last.seq;
    return isUpToDate && this.#isSuccessor(from);
  }

  #onResponse(from: string, learner: number | undefined, now: number): void {
    const { timing, readmit } = this.#host;
    if (this.#isSuccessor(from) && (learner === undefined || readmit))
      this.neededUntil = now + RESPONSE_TIMEOUTS * timing.leaderTimeoutMs;
  }

  #isSuccessor(ip: string): boolean {
    const member = this.#host.peers.member(ip);
    return member !== null && canLead(member);
  }
}
