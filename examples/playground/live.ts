import { Cluster } from './cluster.ts';
import { leaderOf, type Picture } from './picture.ts';
import { type Action, type Run, toTenths, type Verb } from './run.ts';
import type { Show } from './show.ts';

const BACK_MS = 10;
/** How far the Step button advances if no event occurs, in ms. */
const STEP_MS = 200;
/** The maximum wait for the first election, in virtual ms. */
const FIRST_LEADER_MS = 3_000;

/** An interactive run. Seeking backward replays it from the start. */
export class Live implements Show {
  /** The ratio of virtual time to real time. */
  speed = 0.1;
  cluster: Cluster;
  #run: Run;
  /** The number of actions applied so far. */
  #done = 0;
  /** The latest time that was reached, in ms. */
  #furthest: number;
  /**
   * Virtual time advances in steps of 0.1 ms. This field holds the time left over after the last whole step,
   * which is carried over to the next frame.
   */
  #left = 0;

  constructor(run: Run) {
    this.#run = run;
    this.#furthest = run.until ?? 0;
    this.cluster = new Cluster(run);
  }

  get picture(): Picture {
    return this.cluster.picture;
  }

  get now(): number {
    return toTenths(this.cluster.now);
  }

  get furthest(): number {
    return this.#furthest;
  }

  get actions(): readonly Action[] {
    return this.#run.actions;
  }

  /** The run's inputs up to the current playback position. */
  get run(): Run {
    return { ...this.#run, actions: this.actions.slice(0, this.#done), until: this.now };
  }

  /**
   * Seeks to `at`, in ms. Seeking backward replays the run in a new cluster. The old cluster stays in use
   * until the replay ends, so that keyboard shortcuts act on what the user sees.
   */
  async goTo(at: number): Promise<void> {
    const end = toTenths(Math.max(0, at));
    const isEarlier = end < this.now;
    const cluster = isEarlier ? new Cluster(this.#run) : this.cluster;
    if (isEarlier) this.#done = 0;
    for (let next = this.actions[this.#done]; next !== undefined; next = this.actions[this.#done]) {
      if (next.at > end) break;
      await cluster.runUntil(next.at);
      cluster.do(next);
      this.#done++;
    }
    await cluster.runUntil(end);
    this.cluster = cluster;
    this.#furthest = Math.max(this.#furthest, end);
  }

  /** Applies an action now, and discards any actions that were recorded for a later time. */
  async act(verb: Verb, target: string): Promise<void> {
    this.#run = { ...this.#run, actions: [...this.run.actions, { at: this.now, verb, target }] };
    this.#furthest = this.now;
    await this.goTo(this.now);
  }

  /** Plays until there is a leader. */
  async goToFirstLeader(): Promise<void> {
    while (leaderOf(this.picture) === null && this.now < FIRST_LEADER_MS) await this.goTo(this.now + 1);
  }

  async advance(realMs: number): Promise<boolean> {
    this.#left += realMs * this.speed;
    const end = toTenths(this.now + Math.floor(this.#left * 10) / 10);
    this.#left -= end - this.now;
    await this.goTo(end);
    return !this.cluster.sim.state.isOver;
  }

  async step(): Promise<void> {
    const { fingerprint } = this.cluster;
    const end = this.now + STEP_MS;
    while (this.cluster.fingerprint === fingerprint && this.now < end) await this.goTo(this.now + 1);
  }

  back(): Promise<void> {
    return this.goTo(this.now - BACK_MS);
  }

  restart(): Promise<void> {
    return this.goTo(0);
  }
}
