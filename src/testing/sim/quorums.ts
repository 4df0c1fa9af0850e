import type { Ledger } from './ledger.js';
import type { Place, Scene } from './scene.js';

/** Keeps faults within the protocol's assumptions: a quorum must keep its disks and stay in each group. */
export class Quorums {
  /** Whether the operator has a membership change pending. */
  isChangingMembers = false;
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

  /** Whether a quorum of `voters` have their voting history. */
  isSound(voters: ReadonlySet<string>): boolean {
    return this.#isMajority(voters, (place) => this.remembers(place));
  }

  /** Whether an election is possible under every member list that may be in effect. */
  get canElect(): boolean {
    return this.#ledger === null || this.#lists().every((voters) => this.isSound(voters));
  }

  mayLose(place: Place): boolean {
    return !this.isChangingMembers && this.mayBeEmpty(place);
  }

  /**
   * Whether a quorum of stores stays intact without this one (see "Empty store" in the specification). A node
   * with a clone counts as wiped, because the clone replies from an empty disk.
   */
  mayBeEmpty(place: Place): boolean {
    const isKept = (one: Place): boolean => one !== place && !this.hasClone(one) && this.remembers(one);
    return this.#lists().every((voters) => this.#isMajority(voters, isKept));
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
