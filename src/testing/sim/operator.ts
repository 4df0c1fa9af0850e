import type { CommitChecker } from './commit-checker.ts';
import { SimRandom } from './random.ts';
import type { Simulation } from './simulation.ts';
import type { Machine, Process } from './state.ts';
import type { SimNode } from './subjects.ts';

/**
 * The shortest and longest pause between membership calls. The simulator skips some faults, such as disk
 * wipes, while a membership change may be pending. Some pauses must therefore be long, so that those faults
 * can still occur.
 */
const MIN_PAUSE_MS = 2;
const MAX_PAUSE_MS = 12_000;

const ACTIONS = ['addPeer', 'promote', 'removePeer'] as const;

interface Change {
  readonly action: (typeof ACTIONS)[number];
  readonly ip: string;
}

/**
 * Makes random membership calls on random nodes at random times. It neither waits for earlier calls nor
 * checks that a change is safe.
 */
export class Operator {
  readonly #sim: Simulation;
  readonly #commits: CommitChecker;
  readonly #random: SimRandom;
  /**
   * The probability that the operator chooses a removal when it could also add or promote a member. A low
   * value lets the cluster grow.
   */
  readonly #removalShare: number;
  /**
   * The number of the current fault phase, or null between phases. A call that was scheduled in an earlier
   * phase is dropped.
   */
  #phase: number | null = null;
  #phases = 0;

  constructor(sim: Simulation, commits: CommitChecker, seed: number) {
    this.#sim = sim;
    this.#commits = commits;
    this.#random = new SimRandom(seed, 'operator');
    this.#removalShare = this.#random.pick([0.05, 0.2, 0.5]);
  }

  start(): void {
    this.#phase = ++this.#phases;
    this.#scheduleCall(this.#phase);
  }

  stop(): void {
    this.#phase = null;
  }

  #scheduleCall(phase: number): void {
    this.#sim.state.scheduler.after(this.#random.skewed(MIN_PAUSE_MS, MAX_PAUSE_MS), () => {
      if (phase !== this.#phase) return undefined;
      this.#scheduleCall(phase);
      const { process } = this.#anyOf(this.#sim.state.machines);
      const caller = this.#random.chance(0.7) ? (this.#sim.leaderOf()?.process ?? process) : process;
      return caller?.node ? this.#call(caller, caller.node, this.#drawChange()) : undefined;
    });
  }

  #call(caller: Process, node: SimNode, { action, ip }: Change): Promise<void> | undefined {
    const { timeline } = this.#sim.state;
    const { faultGuard } = this.#sim.checker;
    const note = (what: string): void => timeline.add(caller.name, `${action} of ${ip} ${what}`);
    return caller.runtime.post(() => {
      note('begins');
      faultGuard.onChangeRequested();
      const { priority } = this.#sim.state.machine(ip).member;
      void (action === 'addPeer' ? node.addPeer(ip, { priority }) : node[action](ip)).then(
        () => note('is done'),
        (error: { readonly code?: string }) => note(`fails: ${error.code}`),
      );
    });
  }

  /**
   * Draws a membership change. Most changes are valid for the committed member list, because invalid ones are
   * rejected at once and test little.
   */
  #drawChange(): Change {
    const { machines } = this.#sim.state;
    const { members, voters } = this.#commits;
    if (this.#random.chance(0.1)) return { action: this.#random.pick(ACTIONS), ip: this.#anyOf(machines).ip };
    const outsiders = machines.filter(({ ip }) => !voters.has(ip));
    if (outsiders.length === 0 || this.#random.chance(this.#removalShare))
      return { action: 'removePeer', ip: this.#anyOf(machines).ip };
    const { ip } = this.#anyOf(outsiders);
    return { action: members?.has(ip) ? 'promote' : 'addPeer', ip };
  }

  #anyOf(machines: readonly Machine[]): Machine {
    return machines[this.#random.below(machines.length)] as Machine;
  }
}
