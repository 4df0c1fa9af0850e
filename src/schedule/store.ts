import type { RaftNode } from '../node/node.js';
import type { State } from './state.js';

/** Where one schedule keeps its state. A value is undefined before the first write. */
export interface StateStore {
  /** Tells an operator where to find the state. */
  readonly location: string;
  /** Returns the last value known in this process, without I/O. */
  peek(): unknown;
  read(): Promise<unknown>;
  /**
   * Compare-and-swap against the value that this store last read or wrote.
   *
   * @throws RaftError `CONFLICT` if nothing was written. After any other error the outcome is unknown
   */
  write(state: State): Promise<void>;
  close?(): void;
}

/** Keeps a schedule's state under its own registry key. */
export function inRegistry(node: RaftNode, name: string): StateStore {
  const key = `raftbeat/schedules/${name}`;
  let ifTimestamp = 0;
  return {
    location: `the registry key ${JSON.stringify(key)}`,
    peek: () => node.getDatum(key)?.value,
    async read() {
      const datum = await node.readDatum(key);
      ifTimestamp = datum?.timestamp ?? 0;
      return datum?.value;
    },
    async write(state) {
      ifTimestamp = (await node.publish(key, state, { ifTimestamp })).timestamp;
    },
  };
}
