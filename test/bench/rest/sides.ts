import { EtcdServers } from '../failover/etcd-servers.ts';
import { Processes, program } from '../failover/processes.ts';
import { goHeapBytes } from './go-heap.ts';

/** A process's memory usage and, for the raftbeat leader, its heartbeat statistics. */
export interface Held {
  readonly heapBytes: number;
  readonly beats?: number;
  readonly beatBytes?: number;
  readonly answerBytes?: number;
}

/** An idle cluster under test. */
export interface Side {
  readonly name: string;
  readonly pids: readonly number[];
  start(): Promise<void>;
  /** Returns the memory of each process, in the order of `pids`, after a garbage collection if possible. */
  atRest(): Promise<readonly Held[]>;
  end(): Promise<void>;
}

/** raftbeat runs with etcd's default heartbeat interval. The election timeout does not affect idle cost. */
const RAFTBEAT = { heartbeatMs: 100, leaderTimeoutMs: 1_000 };
const LIFERAFT = { heartbeat: '100 ms', 'election min': '500 ms', 'election max': '1000 ms' };

/** Returns all clusters to compare, each with `count` processes. Their files are below `directory`. */
export function sides(directory: string, count: number): readonly Side[] {
  const common = { timeoutMs: 1_000, directory, count, execArgv: ['--expose-gc'] };
  const raftbeat = { ...common, program: program('raftbeat') };
  const bare = { ...common, program: program('bare') };
  return [
    new Processes({ ...raftbeat, name: 'raftbeat', options: RAFTBEAT }),
    new Processes({
      ...raftbeat,
      name: 'raftbeat, service preset',
      timeoutMs: 5_000,
      options: { preset: 'service' },
    }),
    new Processes({ ...raftbeat, name: 'raftbeat, registry', options: { ...RAFTBEAT, registry: true } }),
    new Processes({
      ...raftbeat,
      name: 'raftbeat, websocket',
      options: { ...RAFTBEAT, transport: 'websocket' },
    }),
    new Processes({ ...raftbeat, name: 'raftbeat, bare TCP', options: { ...RAFTBEAT, transport: 'tcp' } }),
    new Processes({ ...common, name: 'liferaft', program: program('liferaft'), options: LIFERAFT }),
    new Processes({ ...bare, name: 'the same JSON, bare node:http' }),
    new Processes({ ...bare, name: 'the same JSON, bare ws', options: { transport: 'websocket' } }),
    new Processes({ ...bare, name: 'the same JSON, bare TCP', options: { transport: 'tcp' } }),
    new EtcdAtRest(`${directory}/servers-${count}`, count),
  ];
}

class EtcdAtRest extends EtcdServers implements Side {
  async atRest(): Promise<readonly Held[]> {
    const heaps = await Promise.all(this.clients.map(goHeapBytes));
    return heaps.map((heapBytes) => ({ heapBytes }));
  }
}
