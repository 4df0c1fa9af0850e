import type { Ledger } from './ledger.js';
import { SimRandom } from './random.js';
import type { Place, Process } from './scene.js';
import type { SimNode } from './subjects.js';
import type { World } from './world.js';

/** The pauses between membership calls. Long ones leave room for the faults that cannot overlap a change. */
const MIN_PAUSE_MS = 2;
const MAX_PAUSE_MS = 12_000;

const ACTIONS = ['addPeer', 'promote', 'removePeer'] as const;

interface Change {
  readonly action: (typeof ACTIONS)[number];
  readonly ip: string;
}

/** Makes any membership call at any moment, on any node, without waiting for earlier calls or asking whether it is safe. */
export class Operator {
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #random: SimRandom;
  /** How likely a sensible call is to be a removal. A low share lets a cluster grow. */
  readonly #removalShare: number;
  /** Counts the fault phases, so that a pause from an earlier one makes no call. Null between them. */
  #phase: number | null = null;
  #phases = 0;

  constructor(world: World, ledger: Ledger, seed: number) {
    this.#world = world;
    this.#ledger = ledger;
    this.#random = new SimRandom(seed, 'operator');
    this.#removalShare = this.#random.pick([0.05, 0.2, 0.5]);
  }

  open(): void {
    this.#phase = ++this.#phases;
    this.#later(this.#phase);
  }

  close(): void {
    this.#phase = null;
  }

  #later(phase: number): void {
    this.#world.scene.scheduler.after(this.#random.skewed(MIN_PAUSE_MS, MAX_PAUSE_MS), () => {
      if (phase !== this.#phase) return undefined;
      this.#later(phase);
      const { process } = this.#anyOf(this.#world.scene.places);
      const caller = this.#random.chance(0.7) ? (this.#world.leaderOf()?.process ?? process) : process;
      return caller?.node ? this.#call(caller, caller.node, this.#drawChange()) : undefined;
    });
  }

  #call(caller: Process, node: SimNode, { action, ip }: Change): Promise<void> | undefined {
    const { timeline } = this.#world.scene;
    const { quorums } = this.#world.checker;
    const note = (what: string): void => timeline.add(caller.name, `${action} of ${ip} ${what}`);
    return caller.host.post(() => {
      note('begins');
      quorums.onChangeRequested();
      void node[action](ip).then(
        () => note('is done'),
        (error: { readonly code?: string }) => note(`fails: ${error.code}`),
      );
    });
  }

  /** Mostly draws calls that fit the committed member list, because the others are rejected at once. */
  #drawChange(): Change {
    const { places } = this.#world.scene;
    const { members, voters } = this.#ledger;
    if (this.#random.chance(0.1)) return { action: this.#random.pick(ACTIONS), ip: this.#anyOf(places).ip };
    const outsiders = places.filter(({ ip }) => !voters.has(ip));
    if (outsiders.length === 0 || this.#random.chance(this.#removalShare))
      return { action: 'removePeer', ip: this.#anyOf(places).ip };
    const { ip } = this.#anyOf(outsiders);
    return { action: members?.has(ip) ? 'promote' : 'addPeer', ip };
  }

  #anyOf(places: readonly Place[]): Place {
    return places[this.#random.below(places.length)] as Place;
  }
}
