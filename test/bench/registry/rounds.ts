import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from '../../support/worker.js';
import { alternate } from '../alternate.js';
import { describe, median, ratioOf, sum } from '../statistics.js';
import type { EtcdCalls } from './etcd-side.js';
import type { Load, Order } from './load.js';
import { RaftbeatCluster } from './raftbeat.js';

const ALL_UP = ['leader', 'follower', 'leader, WebSocket', 'etcd'] as const;
const ONE_DOWN = ['leader, one down', 'etcd, one down'] as const;

/** Where the writers run: on a raftbeat leader, on a follower, or in an etcd client. */
type Side = (typeof ALL_UP | typeof ONE_DOWN)[number];

interface Variant {
  readonly side: Side;
  readonly writers: number;
  /** The etcd cluster that this variant is compared with. */
  readonly etcd: Side;
  /** For a cluster with a follower down, the same system with all nodes up. */
  readonly allUp?: Side;
}

export interface Result extends Variant {
  /** One load test per round. */
  readonly loads: readonly Load[];
}

const VARIANTS: readonly Variant[] = [
  ...[1, 16, 256].flatMap((writers) => ALL_UP.map((side): Variant => ({ side, writers, etcd: 'etcd' }))),
  // More writers could push the dead follower's backlog out of the leader's log, which would hide its cost.
  { side: 'leader, one down', writers: 1, etcd: 'etcd, one down', allUp: 'leader' },
  { side: 'etcd, one down', writers: 1, etcd: 'etcd, one down', allUp: 'etcd' },
];

const ROUNDS = 8;
/** The fractions of the time spent warming up and measuring. The rest is for setup and teardown. */
const SHARES = { warmUp: 0.3, rounds: 0.6 };
const ETCD = fileURLToPath(new URL('registry/etcd-side.mjs', import.meta.url));

/** Runs a load test of each variant in each round. All tests together take about `seconds`. */
export async function rounds(
  directory: string,
  seconds: number,
  execArgv: readonly string[],
): Promise<readonly Result[]> {
  const newEtcd = (): Worker<EtcdCalls> => new Worker(ETCD, [mkdtempSync(join(directory, 'etcd-'))]);
  const http = new RaftbeatCluster(directory, execArgv);
  const webSocket = new RaftbeatCluster(directory, execArgv, 'websocket');
  const httpDown = new RaftbeatCluster(directory, execArgv);
  const [etcd, etcdDown] = [newEtcd(), newEtcd()];
  const sides: Readonly<Record<Side, (order: Order) => Promise<Load>>> = {
    leader: (order) => http.load('leader', order),
    follower: (order) => http.load('follower', order),
    'leader, WebSocket': (order) => webSocket.load('leader', order),
    etcd: (order) => etcd.ask('load', order),
    'leader, one down': (order) => httpDown.load('leader', order),
    'etcd, one down': (order) => etcdDown.ask('load', order),
  };
  try {
    // The clusters start one at a time, so that no two of them choose the same free port.
    for (const cluster of [etcd, etcdDown]) await cluster.ask('start');
    for (const cluster of [http, webSocket, httpDown]) await cluster.start();
    await Promise.all([httpDown.killFollower(), etcdDown.ask('killFollower')]);
    const warmUpMs = (SHARES.warmUp * seconds * 1_000) / (ALL_UP.length + ONE_DOWN.length);
    for (const load of Object.values(sides)) await load({ writers: 1, ms: warmUpMs });
    const ms = (SHARES.rounds * seconds * 1_000) / (ROUNDS * VARIANTS.length);
    const loads = await alternate(VARIANTS, ROUNDS, ({ side, writers }) => sides[side]({ writers, ms }));
    return VARIANTS.map((variant, at) => ({ ...variant, loads: loads[at] ?? [] }));
  } finally {
    await Promise.all([http, webSocket, httpDown, etcd, etcdDown].map((cluster) => cluster.end()));
  }
}

/** Returns the medians across rounds, and the ratios to etcd and to a cluster with all nodes up. */
export function summary(results: readonly Result[]): readonly Record<string, string | number>[] {
  return results.map(({ side, writers, etcd, allUp }) => {
    const all = (field: keyof Load, of: Side = side): number[] =>
      results.find((it) => it.writers === writers && it.side === of)?.loads.map((it) => it[field]) ?? [];
    const ratio = (field: keyof Load, to: Side = side): string =>
      to === side ? '' : describe(ratioOf(all(field), all(field, to)));
    return {
      writers,
      side,
      'ops/s': Math.round(median(all('opsPerSecond'))),
      'p50 ms': median(all('p50')).toFixed(2),
      'p99 ms': median(all('p99')).toFixed(2),
      'ops/s : etcd': ratio('opsPerSecond', etcd),
      'p99 : etcd': ratio('p99', etcd),
      'ops/s : all up': ratio('opsPerSecond', allUp),
      "writers' cores": median(all('cores')).toFixed(2),
      errors: sum(all('errors')),
    };
  });
}
