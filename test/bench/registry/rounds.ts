import { fileURLToPath } from 'node:url';
import { Worker } from '../../support/worker.js';
import { describe, median, ratioOf } from '../statistics.js';
import type { EtcdCalls } from './etcd-side.js';
import type { Load } from './load.js';
import { RaftbeatCluster } from './raftbeat.js';

export const SIDES = ['leader', 'follower', 'etcd'] as const;
export const WRITERS = [1, 16, 256] as const;

/** Where the writers run: on the raftbeat leader, on a follower, or in an etcd client. */
export type Side = (typeof SIDES)[number];

export interface Sample extends Load {
  readonly round: number;
  readonly side: Side;
  readonly writers: number;
}

const ROUNDS = 8;
/** The fraction of the time spent writing. The rest is for setup and teardown. */
const SHARE = 0.8;
const ETCD = fileURLToPath(new URL('registry/etcd-side.mjs', import.meta.url));
const WARM_UP = { writers: 16, ms: 500 };

/**
 * Runs a load test for each combination of `Side` and number of writers. All tests together take about
 * `seconds`.
 */
export async function rounds(
  directory: string,
  seconds: number,
  execArgv: readonly string[],
): Promise<readonly Sample[]> {
  const raftbeat = new RaftbeatCluster(directory, execArgv);
  const etcd = new Worker<EtcdCalls>(ETCD, [directory]);
  const loads: Readonly<Record<Side, (order: { writers: number; ms: number }) => Promise<Load>>> = {
    leader: (order) => raftbeat.load('leader', order),
    follower: (order) => raftbeat.load('follower', order),
    etcd: (order) => etcd.ask('load', order),
  };
  try {
    await Promise.all([raftbeat.start(), etcd.ask('start')]);
    for (const side of SIDES) await loads[side](WARM_UP);
    const ms = (SHARE * seconds * 1_000) / (ROUNDS * SIDES.length * WRITERS.length);
    const samples: Sample[] = [];
    for (let round = 1; round <= ROUNDS; round++) {
      for (const writers of WRITERS) {
        for (const side of SIDES)
          samples.push({ round, side, writers, ...(await loads[side]({ writers, ms })) });
      }
    }
    return samples;
  } finally {
    await Promise.all([raftbeat.end(), etcd.end()]);
  }
}

/** Returns the medians across rounds. Throughput and latency are also given as ratios to etcd. */
export function summary(samples: readonly Sample[]): readonly Record<string, string | number>[] {
  return WRITERS.flatMap((writers) =>
    SIDES.map((side) => {
      const all = (one: Side, what: keyof Load): number[] =>
        samples.filter((it) => it.writers === writers && it.side === one).map((it) => it[what]);
      const of = (one: Side, what: keyof Load): number => median(all(one, what));
      const toEtcd = (what: keyof Load): string =>
        side === 'etcd' ? '' : describe(ratioOf(all(side, what), all('etcd', what)));
      const errors = samples
        .filter((it) => it.writers === writers && it.side === side)
        .reduce((sum, it) => sum + it.errors, 0);
      return {
        writers,
        side: side === 'etcd' ? 'etcd' : `raftbeat, in the ${side}`,
        'ops/s': Math.round(of(side, 'opsPerSecond')),
        'p50 ms': of(side, 'p50').toFixed(2),
        'p99 ms': of(side, 'p99').toFixed(2),
        'ops/s : etcd': toEtcd('opsPerSecond'),
        'p99 : etcd': toEtcd('p99'),
        errors,
      };
    }),
  );
}
