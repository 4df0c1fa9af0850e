// Adds a node to a cluster with a registry, makes it a voter, and removes it again. Each change is retried on
// `BUSY`, which can mean that the previous change has not committed, or that the new node has not caught up.
//
//   NODE_ENV=development node examples/recipes/membership.ts
import { setTimeout as sleep } from 'node:timers/promises';
import { MemoryNetwork, MemoryStore, RaftError, RaftNode } from 'raftbeat';

const network = new MemoryNetwork();
const create = (ip: string, members: string[]): RaftNode =>
  new RaftNode({ ip, members, registry: true, transport: network.transport(), store: new MemoryStore() });

async function retryWhileBusy<T>(change: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await change();
    } catch (error) {
      const isBusy = error instanceof RaftError && error.code === 'BUSY';
      if (!isBusy || attempt === 100) throw error;
      await sleep(100);
    }
  }
}

const a = create('a', ['a']);
const b = create('b', []);
await a.elect();
await b.start();

await retryWhileBusy(() => a.addPeer('b'));
await retryWhileBusy(() => a.promote('b'));
console.log('b is a voter');
await retryWhileBusy(() => a.removePeer('b'));
await Promise.all([a.stop(), b.stop()]);
