import type { MakeLeaderEvent } from '../../core/events.ts';
import type { GroupMember, SimState } from './state.ts';

/** Checks that each leadership that a member announces ends with exactly one timely `leaderLost` (EVENTS). */
export class EventChecker {
  readonly #state: SimState;
  /** The members that lead according to their own events, and their terms. */
  readonly #leading = new Map<GroupMember, number>();

  constructor(state: SimState) {
    this.#state = state;
  }

  onMakeLeader(member: GroupMember, { leader, term }: MakeLeaderEvent): void {
    this.#checkEnded(member, `announced ${leader.ip}`);
    if (leader.ip !== member.ip) return;
    for (const [former, formerTerm] of this.#leading) {
      if (!former.process.runtime.isAlive) this.#leading.delete(former);
      else if (former.group === member.group && formerTerm < term) void this.#awaitLoss(former, formerTerm);
    }
    this.#leading.set(member, term);
  }

  onLeaderLost(member: GroupMember, { leader, term }: MakeLeaderEvent): void {
    if (leader.ip !== member.ip) return;
    if (this.#leading.get(member) !== term)
      this.#report(member, `emitted leaderLost for term ${term} without a matching makeLeader`);
    this.#leading.delete(member);
    if (member.leadership !== null) member.leadership.until = this.#state.scheduler.now;
  }

  /** Called when members have stopped, failed or left their groups. */
  onStopped(members: Iterable<GroupMember>): void {
    for (const member of members) {
      this.#checkEnded(member, 'stopped');
      if (member.peer.state === 'LEADER' && member.ledTerm === member.peer.term)
        this.#report(member, 'stopped, but its state is still LEADER');
    }
  }

  /**
   * Gives a replaced leader a little over one election timeout, because its timers lag by up to a lease after
   * a suspend. The wait is split into steps, so that it does not pass while the process is blocked.
   */
  async #awaitLoss(member: GroupMember, term: number): Promise<void> {
    const stepMs = this.#state.machine(member.ip).leaderTimeoutMs / 10;
    for (let step = 0; step < 15; step++) {
      await member.process.runtime.sleep(stepMs);
      if (this.#leading.get(member) !== term) return;
    }
    this.#checkEnded(member, 'was replaced');
  }

  #checkEnded(member: GroupMember, what: string): void {
    const term = this.#leading.get(member);
    if (term !== undefined) this.#report(member, `${what} without emitting leaderLost for term ${term}`);
  }

  #report({ label }: GroupMember, what: string): void {
    this.#state.report('EVENTS', label, what);
  }
}
