import { expect } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { START } from './schedule-cluster.ts';
import type { Instance, Service } from './service.ts';

/**
 * Makes the outages of a simulation leave writes in doubt. Half of them hold requests instead of rejecting them, and
 * most begin at a due time or a claim, which a random time rarely meets. A simulation without this class keeps the
 * stories of its recorded seeds.
 */
export class AimedOutages {
  readonly #random: SimRandom;
  readonly #hasOneWay: boolean;

  /** `hasOneWay` adds outages that drop only replies. It changes the story of a seed. */
  constructor(seed: number, { hasOneWay = false } = {}) {
    this.#random = new SimRandom(seed, 'outages');
    this.#hasOneWay = hasOneWay;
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

  /**
   * Chooses whether the next outage drops only the replies to the leader's requests. If so, it begins now or as the
   * next call of the job ends, and the returned function ends it. Otherwise this returns null.
   */
  beginOneWay(service: Service): (() => void) | null {
    if (!this.#hasOneWay || this.#random.chance(0.25)) return null;
    let heal = (): void => {};
    const begin = (instance: Instance): void => {
      service.onCallEnded = () => {};
      heal = service.dropRepliesTo(instance);
    };
    if (service.leader !== undefined && this.#random.chance(0.4)) begin(service.leader);
    else service.onCallEnded = begin;
    return () => {
      service.onCallEnded = () => {};
      heal();
    };
  }
}

/** An instance may give up on a result again only after it has had a new reason to store one. */
export function expectOneErrorPerResult({ unrecorded }: Service): void {
  const repeats = unrecorded.filter(({ instance, at }, index) => {
    const previous = unrecorded.slice(0, index).findLast((other) => other.instance === instance);
    return (
      previous !== undefined && !instance.storeReasonsAt.some((time) => previous.at <= time && time <= at)
    );
  });
  expect(
    repeats.map(({ instance, at }) => `${instance.ip} at ${at} ms`),
    'errors that report an unrecorded result again',
  ).toEqual([]);
}
