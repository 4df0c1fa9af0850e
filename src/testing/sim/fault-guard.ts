import type { CommitChecker } from './commit-checker.ts';
import type { HeldData } from './held-data.ts';
import type { Machine, SimState } from './state.ts';

/**
 * How many election timeouts a leader may take to append or reject a membership change, including a handover.
 */
const MAX_CHANGE_TIMEOUTS = 5;

/**
 * Decides whether a fault stays within the protocol's assumptions: a quorum must keep its disks, stay in each
 * group, and come back after the faults. A fault that would break these assumptions is skipped, so a missing
 * leader after the faults is always a violation.
 */
export class FaultGuard {
  /**
   * The time until which a requested membership change may still be appended. Until then, the future voters
   * are unknown.
   */
  #changingUntil = -Infinity;
  /** The node id of each clone that became a learner, by store id. */
  readonly #cloneStores = new Map<number, string>();
  readonly #state: SimState;
  readonly #commits: CommitChecker | null;

  constructor(state: SimState, commits: CommitChecker | null) {
    this.#state = state;
    this.#commits = commits;
  }

  /**
   * Whether the node's disk holds its past terms and votes. This is false after a wipe, and for a learner.
   */
  hasVotingHistory({ disk }: Machine): boolean {
    return this.#state.groups.every((group) => {
      const state = disk.stateOf(group);
      return state !== null && state.learner === undefined;
    });
  }

  /** Called when a save to the machine's own disk becomes durable. */
  onSaved(machine: Machine): void {
    if (this.hasVotingHistory(machine)) machine.isWiped = false;
    // A store that has learned of its replacement stays a learner, even if that member list is truncated.
    else if (this.#isReplaced(machine)) machine.isWiped = true;
  }

  onCloneStore(ip: string, store: number): void {
    this.#cloneStores.set(store, ip);
  }

  /**
   * Whether a committed or pending member list gives the node's vote to the store of a clone. The node's own
   * store then no longer counts, although it may look intact and the clone may have exited.
   */
  #isReplaced({ ip }: Machine): boolean {
    const commits = this.#commits;
    if (commits === null || this.#cloneStores.size === 0) return false;
    const pending = this.#logs()
      .filter(({ last }) => last.seq > commits.end.seq)
      .flatMap(({ members }) => members?.stores ?? []);
    return [...commits.stores, ...pending].some((store) => this.#cloneStores.get(store) === ip);
  }

  /** Whether the node has lost its vote to a clone, or still may. */
  #isShadowed(machine: Machine): boolean {
    return this.hasClone(machine) || this.#isReplaced(machine);
  }

  onChangeRequested(): void {
    const longestMs = Math.max(...this.#state.machines.map(({ leaderTimeoutMs }) => leaderTimeoutMs));
    this.#changingUntil = this.#state.scheduler.now + MAX_CHANGE_TIMEOUTS * longestMs;
  }

  get #isChangingMembers(): boolean {
    return this.#state.scheduler.now < this.#changingUntil;
  }

  mayWipe(machine: Machine): boolean {
    return !this.#isChangingMembers && !isGone(machine) && this.mayBeEmpty(machine);
  }

  /**
   * Whether this node may stay down permanently. That is allowed only if a quorum of intact voters remains. A
   * voter is intact if it was never wiped, or if it has recovered from its wipe. A clone counts as a wipe.
   *
   * An intact voter may still consider itself empty or a learner. Such a voter normally counts toward the
   * quorum. With `bootstrap` it does not count, because the cluster may have formed without that voter.
   */
  mayAbandon(machine: Machine): boolean {
    const { options, machines } = this.#state;
    const stays = (one: Machine): boolean =>
      one !== machine &&
      !isGone(one) &&
      !one.isWiped &&
      !this.#isShadowed(one) &&
      (!options.bootstrap || this.hasVotingHistory(one));
    const canElect = (voters: ReadonlySet<string>): boolean =>
      this.#isMajority(voters, stays) &&
      machines.some((one) => voters.has(one.ip) && stays(one) && one.member.priority > 0);
    return !this.#isChangingMembers && machine.blockedBy === null && this.#voterLists().every(canElect);
  }

  /**
   * Whether a quorum of stores stays intact without this node's store (see "Empty store" in the
   * specification). A node counts as wiped while a second process uses its id, because that process replies
   * from an empty disk.
   */
  mayBeEmpty(machine: Machine): boolean {
    const isKept = (one: Machine): boolean =>
      one !== machine &&
      !isGone(one) &&
      !this.#isShadowed(one) &&
      this.hasVotingHistory(one) &&
      !this.#wouldBootstrap(one);
    return this.#voterLists().every((voters) => this.#isMajority(voters, isKept));
  }

  /**
   * Whether the node would treat its store as empty, because `bootstrap` is on and the node has seen no
   * election.
   */
  #wouldBootstrap({ disk }: Machine): boolean {
    return (
      this.#state.options.bootstrap && this.#state.groups.some((group) => disk.stateOf(group)?.term === 0)
    );
  }

  /** Whether a quorum would remain in the group if this host left it. */
  mayLeave(machine: Machine, group: string): boolean {
    const stays = (one: Machine): boolean => one !== machine && !one.left.has(group);
    return !machine.left.has(group) && this.#isMajority(this.#state.firstVoters, stays);
  }

  hasClone({ ip }: Machine): boolean {
    return this.#state.clones.some((clone) => clone.ip === ip);
  }

  #isMajority(voters: ReadonlySet<string>, counts: (machine: Machine) => boolean): boolean {
    return (
      this.#state.machines.filter((machine) => voters.has(machine.ip) && counts(machine)).length >
      voters.size / 2
    );
  }

  /** Returns the voters of the committed member list and of each uncommitted list. */
  #voterLists(): readonly ReadonlySet<string>[] {
    const pending = this.#logs().flatMap(({ members }) => (members === null ? [] : [members.voters]));
    return [this.#commits?.voters ?? this.#state.firstVoters, ...pending];
  }

  /** Returns the registry data of every machine, both on its disk and in its process. */
  #logs(): readonly HeldData[] {
    return this.#state.machines.flatMap(({ disk, process }) =>
      [disk.data, process?.dataChecker?.held ?? null].filter((data) => data !== null),
    );
  }
}

/**
 * Whether the machine stays out of the cluster after the faults end, because an `abandon` fault keeps it down
 * or it runs a second cluster.
 */
export function isGone({ blockedBy }: Machine): boolean {
  return blockedBy !== null && blockedBy !== 'late';
}
