// Runs a node or host with a file store, inside a trace. Its arguments are the kind and the pool's wait in ms. It
// ends the load and stops when it has been warned.
import { AsyncLocalStorage } from 'node:async_hooks';
import { RaftNode } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { RaftHost } from 'raftbeat/host';
import { keepThreadPoolBusy } from '../../support/busy-thread-pool.ts';

const [kind, waitMs] = process.argv.slice(2);
const trace = new AsyncLocalStorage<string>();
const digest = crypto.subtle.digest.bind(crypto.subtle);
crypto.subtle.digest = (...args) => {
  console.log(`a task in ${trace.getStore() ?? 'no trace'}`);
  return digest(...args);
};

const options = { ip: 'a', preset: 'service' } as const;
const raft =
  kind === 'host'
    ? new RaftHost({ ...options, store: new FileGroupStore('store') })
    : new RaftNode({ ...options, store: new FileStore('store') });
await trace.run('a trace', () => raft.start());
const endLoad = keepThreadPoolBusy(Number(waitMs));
(raft as RaftNode).on('warning', ({ code, message }) => {
  console.log(`${code}: ${message}`);
  endLoad();
  void raft.stop();
});
