import type { Ledger } from './ledger.js';
import { SimRandom } from './random.js';
import type { Place, Process } from './scene.js';
import type { SimNode } from './subjects.js';
import type { World } from './world.js';

/** The maximum pause between membership changes. */
const PAUSE_MS = 3_000;
const CHANGE_TIMEOUT_MS = 5_000;

interface Change {
  readonly action: 'addPeer' | 'promote' | 'removePeer';
  readonly ip: string;
}

/**
 * Makes random membership changes: adds and promotes joiners, removes any node including the leader, and
 * replaces wiped nodes. It always leaves a quorum of voters with intact disks.
 */
export class Operator {
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #random: SimRandom;
  readonly #fewest: number;
  #isOpen = false;

  constructor(world: World, ledger: Ledger, seed: number) {
    this.#world = world;
    this.#ledger = ledger;
    this.#random = new SimRandom(seed, 'operator');
    this.#fewest = this.#random.pick([2, 3, 3]);
  }

  open(): void {
    this.#isOpen = true;
    this.#later();
  }

  close(): void {
    this.#isOpen = false;
  }

  #later(): void {
    this.#world.scheduler.after(this.#random.skewed(PAUSE_MS / 50, PAUSE_MS), () => {
      if (!this.#isOpen) return undefined;
      const wanted = this.#wanted();
      const any = wanted[this.#random.below(wanted.length)];
      const { process } = this.#world.places[this.#random.below(this.#world.places.length)] as Place;
      const caller = this.#random.chance(0.7) ? (this.#world.leaderOf()?.process ?? process) : process;
      if (any !== undefined && caller?.node) return this.#change(caller, caller.node, any);
      this.#later();
      return undefined;
    });
  }

  /** Disk wipes are suspended during a change, because either member list may end up in effect. */
  #change(caller: Process, node: SimNode, { action, ip }: Change): Promise<void> | undefined {
    const world = this.#world;
    world.quorums.isChangingMembers = true;
    let isOver = false;
    const end = (how: string): void => {
      if (isOver) return;
      isOver = true;
      world.quorums.isChangingMembers = false;
      world.timeline.add(caller.name, `${action} of ${ip} ${how}`);
      this.#later();
    };
    world.scheduler.after(CHANGE_TIMEOUT_MS, () => end('times out'));
    world.timeline.add(caller.name, `${action} of ${ip} begins`);
    return caller.host.post(() => {
      void node[action](ip).then(
        () => end('is done'),
        (error: { readonly code?: string }) => end(`fails: ${error.code}`),
      );
    });
  }

  /** Returns the safe changes, usually restricted to wiped nodes if there are any. */
  #wanted(): readonly Change[] {
    const { members, voters } = this.#ledger;
    if (members === null) return [];
    const lost = this.#world.places.filter((place) => !this.#world.quorums.remembers(place));
    const urgent = lost.length > 0 && this.#random.chance(0.7);
    return (urgent ? lost : this.#world.places).flatMap((place) => {
      const { ip } = place;
      const without = new Set([...voters].filter((voter) => voter !== ip));
      if (!members.has(ip)) return { action: 'addPeer', ip };
      const isLost = !this.#world.quorums.remembers(place);
      if (!voters.has(ip) && !isLost)
        return this.#world.quorums.isSound(new Set([...voters, ip])) ? { action: 'promote', ip } : [];
      const isEnough = without.size >= Math.min(this.#fewest, voters.size - (isLost ? 1 : 0));
      return isEnough && this.#world.quorums.isSound(without) ? { action: 'removePeer', ip } : [];
    });
  }
}
