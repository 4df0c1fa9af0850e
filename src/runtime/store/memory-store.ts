import type { StoredState } from '../../core/outputs.ts';
import type { DataChanges } from '../../core/registry/datum.ts';
import type { Results, StoredResults } from './kept-results.ts';
import { copyChanges, RegistryState } from './registry-state.ts';
import type { RaftStore, Stored } from './store.ts';

/**
 * A store that lasts only as long as this object. After a process restart the node has lost its term and
 * vote, so it must learn its peers' terms before it can vote again (see "Empty store" in protocol.md).
 */
export class MemoryStore implements RaftStore {
  readonly durable = false;
  #state: StoredState | null = null;
  #data: RegistryState | null = null;
  #results: Results = [];

  /** @internal */
  get internalResults(): StoredResults {
    return {
      load: async () => this.#results,
      replace: async (results) => {
        this.#results = results;
      },
    };
  }

  async open(): Promise<Stored | null> {
    if (this.#state === null) return null;
    return this.#data === null ? { ...this.#state } : { ...this.#state, data: this.#data.copy() };
  }

  /** @throws RaftError `INTERNAL` if `data` would truncate committed batches or leave a gap */
  async save(state: StoredState, data?: DataChanges): Promise<void> {
    if (data !== undefined) {
      const kept = this.#data ?? new RegistryState();
      kept.check(data);
      this.#data = kept.change(copyChanges(data));
    }
    this.#state = { ...state };
  }

  fold(seq: number): void {
    this.#data?.fold(seq);
  }

  async close(): Promise<void> {}
}
