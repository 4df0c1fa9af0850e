import { expect } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, L } from '../constants.ts';
import { LOSE } from './network.ts';
import { Workload } from './workload.ts';

// Durations are in election timeouts.
const FAULT_LENGTH = 2.5;
const FAULT_PHASE = 300;
/** How long after the faults the hosts must be at rest. It allows for two of the longest waits of a suspect host. */
const DEADLINE = 300;
/** How long the hosts must stay at rest. */
const REST = 70;
/** A host is overloaded if it leads more than this multiple of its share. */
const OVERLOAD = 1.4;

/** Each fault breaks one host, and returns the repair. */
const FAULTS = {
  stall: (it, ip) => it.stall(ip),
  partition: (it, ip) => it.network.isolate(ip),
  mute: (it, ip) =>
    it.network.treat((from, to) => (from === ip ? LOSE : to === ip ? { does: 'loseReply' } : null)),
  deafen: (it, ip) =>
    it.network.treat((from, to) => (to === ip ? LOSE : from === ip ? { does: 'loseReply' } : null)),
  crash: (it, ip) => {
    it.crash(ip);
    return () => it.start(ip);
  },
} satisfies Record<string, (it: Workload, ip: string) => () => void>;

interface Recurrence {
  readonly fault: keyof typeof FAULTS;
  /** The fault hits only `A`, each host at its own time, or all hosts at once. */
  readonly on: 'one' | 'each' | 'all';
  readonly every: number;
}

export interface Plan {
  readonly priorities: readonly number[];
  readonly recurrences: readonly Recurrence[];
  /** A host stalls whenever it has been overloaded for this long, even after the other faults have ended. */
  readonly stallsAfter: number | null;
  readonly jobEndMs: number;
}

function drawPlan(random: SimRandom): Plan {
  const drawRecurrence = (): Recurrence => {
    const on = random.pick(['one', 'each', 'each', 'all'] as const);
    const fault = random.pick(['stall', 'partition', 'mute', 'deafen', 'crash'] as const);
    return { fault, on, every: random.pick(on === 'one' ? [8, 17, 41] : [30, 60, 120]) };
  };
  return {
    priorities: [...random.pick(['111', '111', '110', '110', '211', '221', '11111'])].map(Number),
    recurrences: Array.from({ length: random.pick([1, 2]) }, drawRecurrence),
    stallsAfter: random.chance(0.5) ? random.pick([12, 20, 60]) : null,
    jobEndMs: random.pick([0, 0, L]),
  };
}

/** Puts hosts through seeded, recurring faults, and checks that they then come to rest with even shares. */
export class RecurringFaults {
  readonly #random: SimRandom;
  readonly #plan: Plan;
  readonly #it: Workload;
  readonly #overloadedFor = new Map<string, number>();

  /** @param given the parts of the plan that the seed does not choose */
  constructor(seed: number, given: Partial<Plan> = {}) {
    this.#random = new SimRandom(seed, 'recurring faults');
    this.#plan = { ...drawPlan(this.#random), ...given };
    const { priorities, jobEndMs } = this.#plan;
    this.#it = new Workload({ kind: 'hosts', priorities, jobEndMs }, seed);
  }

  async check(): Promise<void> {
    const it = await this.#it.form();
    for (const recurrence of this.#plan.recurrences) this.#schedule(recurrence);
    for (let time = 0; time < FAULT_PHASE; time++) await this.#passTimeout();
    let restedFor = 0;
    for (let time = 0; time < DEADLINE + REST && restedFor < REST; time++) {
      const { starts } = it;
      await this.#passTimeout();
      restedFor = it.isBalanced && it.starts === starts ? restedFor + 1 : 0;
    }
    expect(restedFor, `timeouts at rest, with shares ${it.shares} in ${JSON.stringify(this.#plan)}`).toBe(
      REST,
    );
  }

  #schedule({ fault, on, every }: Recurrence): void {
    const common = this.#random.between(0, every);
    for (const ip of on === 'one' ? [A] : this.#it.ips) {
      const first = on === 'each' ? this.#random.between(0, every) : common;
      for (let time = first; time < FAULT_PHASE; time += every)
        this.#it.after(Math.round(time * L), () => this.#inject(fault, ip));
    }
  }

  async #passTimeout(): Promise<void> {
    const it = this.#it;
    const limit = OVERLOAD * Math.ceil(it.names.length / it.preferred.length);
    for (const ip of it.ips) {
      const time = it.shareOf(ip) > limit ? (this.#overloadedFor.get(ip) ?? 0) + 1 : 0;
      const stalls = time === this.#plan.stallsAfter;
      this.#overloadedFor.set(ip, stalls ? 0 : time);
      if (stalls) this.#inject('stall', ip);
    }
    await it.world.advance(L);
    // Nothing reads the network's logs, which would grow large.
    it.network.sent.length = 0;
    it.network.answered.length = 0;
  }

  #inject(fault: Recurrence['fault'], ip: string): void {
    if (this.#it.isUp(ip)) this.#it.after(FAULT_LENGTH * L, FAULTS[fault](this.#it, ip));
  }
}
