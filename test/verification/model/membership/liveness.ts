import type { RaftCore } from '../../../../src/core/core.ts';
import { Continuation } from './continuation.ts';
import type { ProcessTable } from './process-table.ts';

/** Decides whether a set of running processes elects a leader, and caches the sets that succeed. */
export class Liveness {
  readonly #table: ProcessTable;
  readonly #live = new Set<string>();

  constructor(table: ProcessTable) {
    this.#table = table;
  }

  /**
   * Returns null if the processes in these states elect a leader, and otherwise describes where they got
   * stuck.
   */
  stranded(states: readonly number[]): string | null {
    const key = states.map((state) => this.#table.states.at(state).afterLease).join();
    if (this.#live.has(key)) return null;
    const cores = states.map((state) => this.#table.rebuild(state).release());
    if (!new Continuation(cores).electsLeader()) return cores.map(describe).join('; ');
    this.#live.add(key);
    return null;
  }
}

function describe({ self, peers, rejoining, isLearner }: RaftCore): string {
  if (rejoining) return `${self.ip} is empty`;
  const role = isLearner ? 'learner' : self.state.toLowerCase();
  return `${self.ip} is a ${role} in term ${self.term} with voters [${peers.voters.map(({ ip }) => ip)}]`;
}
