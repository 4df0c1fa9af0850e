import { SimRandom } from '../../../src/testing/sim/random.js';
import { START } from './schedule-cluster.js';
import type { Service } from './service.js';

/**
 * Makes the outages of a simulation leave writes in doubt. Half of them hold requests instead of rejecting them, and
 * most begin at a due time or a claim, which a random time rarely meets. A simulation without this class keeps the
 * stories of its recorded seeds.
 */
export class AimedOutages {
  readonly #random: SimRandom;

  constructor(seed: number) {
    this.#random = new SimRandom(seed, 'outages');
  }

  /** Chooses the kind of the next outage, and returns whether to aim it. */
  choose(service: Service): boolean {
    service.holdsRequests = this.#random.chance(0.5);
    return this.#random.chance(0.75);
  }

  /** Returns the ms until just after the next due time, when a claim or its reply is probably under way. */
  untilDueMs(service: Service, periodMs: number): number {
    return periodMs - ((START + service.world.now) % periodMs) + this.lagMs();
  }

  /** Returns by how much an outage follows the moment that it is aimed at. */
  lagMs(): number {
    return this.#random.below(this.#random.pick([2, 2, 4, 100]));
  }
}
