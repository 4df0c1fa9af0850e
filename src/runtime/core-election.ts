import { allowedSuccessors, electableVoters } from '../core/successors.ts';
import type { Mailbox } from './driving/mailbox.ts';
import type { Election } from './jobs/types.ts';
import { bestSuccessorAmong } from './successor-choice.ts';

/**
 * Adapts a running core for the job runner, so that the runner needs no special cases for the Nacos rules.
 */
export class CoreElection implements Election {
  readonly #mailbox: Mailbox;

  constructor(mailbox: Mailbox) {
    this.#mailbox = mailbox;
  }

  get term(): number {
    return this.#mailbox.core.peers.self.term;
  }

  holdsLease(): boolean {
    return this.#mailbox.isLeader();
  }

  canTransfer(): boolean {
    try {
      this.#mailbox.core.successor();
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Returns the live voters that could succeed this leader. Under the Nacos rules every other voter counts as
   * live, because a Nacos leader does not track acknowledgements.
   */
  liveSuccessors(isCandidate?: (ip: string) => boolean): readonly string[] {
    const { core } = this.#mailbox;
    if (core.peers.isNacos) return core.peers.otherVoters;
    return allowedSuccessors(core, { mayCatchUp: true, isCandidate });
  }

  hasUnheardVoter(): boolean {
    const { core } = this.#mailbox;
    const { lease } = core.state;
    return electableVoters(core).some((ip) => lease.sentAt(ip) === -Infinity && !lease.state.failing.has(ip));
  }

  peerHasFault(ip: string): boolean {
    return this.#mailbox.core.state.lease.state.jobFaults.has(ip);
  }

  peerLacksJobs(ip: string): boolean {
    return this.#mailbox.peerHasJobs(ip) === false;
  }

  successorWithJobs(isCandidate: (ip: string) => boolean): string | undefined {
    const mailbox = this.#mailbox;
    return bestSuccessorAmong(mailbox.core, (ip) => mailbox.peerHasJobs(ip) === true && isCandidate(ip));
  }

  /**
   * Transfers leadership. The Nacos protocol has no leadership transfer, so under the Nacos rules the leader
   * instead steps down and does not campaign in the next election.
   */
  transfer(to?: string, isCandidate?: (ip: string) => boolean): Promise<unknown> {
    if (!this.#mailbox.core.peers.isNacos)
      return this.#mailbox.transferLeadership({ suggested: to, isCandidate });
    return this.#mailbox.post((core, now) => core.standBack(2 * core.timing.leaderTimeoutMs, now));
  }

  async stepDown(isWanted: () => boolean): Promise<void> {
    if (!this.#mailbox.core.peers.isApplicationLeader) return;
    await this.#mailbox
      .postResignation({}, (core, now) => {
        if (isWanted()) core.standBack(0, now);
      })
      .catch(() => {});
    await this.#mailbox.transferSettled();
  }
}
