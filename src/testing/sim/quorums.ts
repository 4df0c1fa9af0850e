import type { Ledger } from './ledger.js';
import type { Place, Scene } from './scene.js';

/** How many election timeouts a leader may take to append or reject a membership change, including a handover. */
const CHANGE_TAKES_L = 5;

/**
 * Keeps faults within the protocol's assumptions: a quorum must keep its disks, stay in each group, and return after the faults.
 * This is decided before each fault, so nothing excuses a missing leader afterwards.
 */
export class Quorums {
  /** Until this time, a leader may append a member list that is not known yet. */
  #changingUntil = -Infinity;
  readonly #scene: Scene;
  readonly #ledger: Ledger | null;

  constructor(scene: Scene, ledger: Ledger | null) {
    this.#scene = scene;
    this.#ledger = ledger;
  }

  /** Whether the node has its voting history. False after a wipe and for a learner. */
  remembers({ disk }: Place): boolean {
    return this.#scene.groups.every((group) => {
      const state = disk.stateOf(group);
      return state !== null && state.learner === undefined;
    });
  }

  onChangeRequested(): void {
    const longestMs = Math.max(...this.#scene.places.map(({ leaderTimeoutMs }) => leaderTimeoutMs));
    this.#changingUntil = this.#scene.scheduler.now + CHANGE_TAKES_L * longestMs;
  }

  get #isChangingMembers(): boolean {
    return this.#scene.scheduler.now < this.#changingUntil;
  }

  mayLose(place: Place): boolean {
    return !this.#isChangingMembers && !isGone(place) && this.mayBeEmpty(place);
  }

  /**
   * Whether a quorum that was never wiped, or has recovered, remains without this node. It does not matter whether those nodes
   * consider themselves empty or learners, except with `bootstrap`, where a node that starts late is not a founder.
   */
  mayAbandon(place: Place): boolean {
    const { options, places } = this.#scene;
    const stays = (one: Place): boolean =>
      one !== place && !isGone(one) && !one.isWiped && (!options.bootstrap || this.remembers(one));
    const canElect = (voters: ReadonlySet<string>): boolean =>
      this.#isMajority(voters, stays) &&
      places.some((one) => voters.has(one.ip) && stays(one) && one.member.priority > 0);
    return !this.#isChangingMembers && place.heldBy === null && this.#lists().every(canElect);
  }

  /**
   * Whether a quorum of stores stays intact without this one (see "Empty store" in the specification). A node
   * with a clone counts as wiped, because the clone replies from an empty disk.
   */
  mayBeEmpty(place: Place): boolean {
    const isKept = (one: Place): boolean =>
      one !== place &&
      !isGone(one) &&
      !this.hasClone(one) &&
      this.remembers(one) &&
      !this.#wouldBootstrap(one);
    return this.#lists().every((voters) => this.#isMajority(voters, isKept));
  }

  /** With `bootstrap` left on, a node that has seen no election counts as empty. */
  #wouldBootstrap({ disk }: Place): boolean {
    return (
      this.#scene.options.bootstrap && this.#scene.groups.some((group) => disk.stateOf(group)?.term === 0)
    );
  }

  /** Whether a quorum would remain in the group. */
  mayLeave(place: Place, group: string): boolean {
    const stays = (one: Place): boolean => one !== place && !one.left.has(group);
    return !place.left.has(group) && this.#isMajority(this.#scene.firstVoters, stays);
  }

  hasClone({ ip }: Place): boolean {
    return this.#scene.clones.some((clone) => clone.ip === ip);
  }

  #isMajority(voters: ReadonlySet<string>, counts: (place: Place) => boolean): boolean {
    return (
      this.#scene.places.filter((place) => voters.has(place.ip) && counts(place)).length > voters.size / 2
    );
  }

  /** The voters of the committed member list and of every pending one. */
  #lists(): readonly ReadonlySet<string>[] {
    const waiting = this.#scene.places.flatMap(({ disk, process }) => [
      disk.data?.members?.voters ?? null,
      process?.mirror?.held.members?.voters ?? null,
    ]);
    return [this.#ledger?.voters ?? this.#scene.firstVoters, ...waiting.filter((voters) => voters !== null)];
  }
}

/** Whether the machine will not run a member of this cluster when the faults end. */
export function isGone({ heldBy }: Place): boolean {
  return heldBy !== null && heldBy !== 'late';
}
