/** Fencing in the cluster's own registry, with compare-and-swap. It needs no external database. */
import { RaftError, type RaftNode } from 'raftbeat';
import type { Guarded } from './guarded.ts';

interface Entry {
  readonly token: number;
  readonly value: string;
}

export function inRegistry(raft: RaftNode, key = 'report'): Guarded {
  async function write(token: number, value: string): Promise<boolean> {
    const last = await raft.readDatum(key);
    if (last !== null && (last.value as Entry).token > token) return false;
    try {
      await raft.publish(key, { token, value }, { ifTimestamp: last?.timestamp ?? 0 });
      return true;
    } catch (error) {
      if (error instanceof RaftError && error.code === 'CONFLICT') return write(token, value); // retry
      throw error;
    }
  }

  return {
    write,
    read: async () => ((await raft.readDatum(key))?.value as Entry | undefined) ?? null,
    close: async () => {},
  };
}
