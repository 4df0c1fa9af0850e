import assert from 'node:assert/strict';
import {
  type ProcessOptions,
  type ReplicaCluster,
  type SimProcess,
  TIMEOUT,
} from '../virtual/replica-cluster.ts';

/** The longest heartbeat interval, with room for a slow clock. */
const NOTICE_MS = TIMEOUT / 4;

/** Divides simulated replicas into a blue and a green stack, and checks that a standby does not lead. */
export class Stacks {
  readonly #world: ReplicaCluster;
  readonly #colors = new Map<SimProcess, string>();
  #live: readonly string[] = ['blue'];
  #switchedAt = 0;
  #forbiddenWins = 0;

  constructor(world: ReplicaCluster) {
    this.#world = world;
  }

  start(options: ProcessOptions): SimProcess {
    const process: SimProcess = this.#world.start({ ...options, mayLead: () => this.#mayLead(process) });
    this.#colors.set(process, this.#colors.size % 2 === 0 ? 'blue' : 'green');
    process.replica.on('makeLeader', () => {
      if (process.replica.isLeader() && !this.#mayLead(process)) this.#forbiddenWins++;
    });
    return process;
  }

  switchAtRandom(): void {
    this.#live = this.#world.random.pick<string[]>([['blue'], ['green'], ['blue', 'green'], []]);
    this.#switchedAt = this.#world.now;
  }

  allowStackOf(process: SimProcess): void {
    this.#live = [...this.#live, this.#colors.get(process) as string];
  }

  check(): void {
    assert.equal(this.#forbiddenWins, 0, 'a standby became the leader');
    const { leader, now } = this.#world;
    if (leader !== undefined && now > Math.max(this.#switchedAt, leader.pausedUntil) + NOTICE_MS)
      assert.ok(this.#mayLead(leader), `a standby still leads at ${now} ms`);
  }

  #mayLead(process: SimProcess): boolean {
    return this.#live.includes(this.#colors.get(process) as string);
  }
}
