import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from '../../support/worker.ts';
import { alternate } from '../alternate.ts';
import { describe, median, ratioOf, sum } from '../statistics.ts';
import type { EtcdCalls } from './etcd-side.ts';
import type { Load, Order } from './load.ts';
import { RaftbeatCluster } from './raftbeat.ts';

const RAFTBEAT = ['leader', 'follower', 'leader, WebSocket', 'follower, WebSocket'] as const;
const ALL_UP = [...RAFTBEAT, 'etcd'] as const;
const ONE_DOWN = ['leader, one down', 'etcd, one down'] as const;

/** Where the writers run: on a raftbeat leader, on a follower, or in an etcd client. */
type Side = (typeof ALL_UP | typeof ONE_DOWN)[number] | `release: ${(typeof RAFTBEAT)[number]}`;

interface Variant {
  readonly side: Side;
  readonly writers: number;
  /** The etcd cluster that this variant is compared with. */
  readonly etcd: Side;
  /** The same system with all nodes up, or for an earlier release, with the current source. */
  readonly base?: Side;
}

export interface Result extends Variant {
  /** One load test per round. */
  readonly loads: readonly Load[];
}

const allUp = (writers: number): Variant[] => ALL_UP.map((side) => ({ side, writers, etcd: 'etcd' }));

const ONE_WRITER: readonly Variant[] = [
  ...allUp(1),
  // More writers could push the dead follower's backlog out of the leader's log, which would hide its cost.
  { side: 'leader, one down', writers: 1, etcd: 'etcd, one down', base: 'leader' },
  { side: 'etcd, one down', writers: 1, etcd: 'etcd, one down', base: 'etcd' },
];
/** A release runs on followers too, or its clusters would get half the warm-up of the current source. */
const OF_RELEASE: readonly Variant[] = RAFTBEAT.map((base) => ({
  side: `release: ${base}`,
  writers: 1,
  etcd: 'etcd',
  base,
}));
const MANY_WRITERS: readonly Variant[] = [16, 256].flatMap(allUp);

/** Each phase takes a share of the time. The rest is for setup and teardown. */
interface Phase {
  readonly share: number;
  readonly rounds: number;
}

/** V8 needs thousands of writes to optimize their path, and a lone writer makes only hundreds a second. */
const WARM_UP: Phase = { share: 0.35, rounds: 4 };
/** Many short rounds cancel out changes in the speed of the disk and the CPU. */
const LONE: Phase = { share: 0.45, rounds: 80 };
/** This phase comes last, because it leaves garbage and compactions that would disturb a lone writer. */
const CONCURRENT: Phase = { share: 0.15, rounds: 8 };
const ETCD = fileURLToPath(new URL('registry/etcd-side.mjs', import.meta.url));

/**
 * Runs a load test of each variant in each round. All tests together take about `seconds`.
 *
 * @param release the folder of an earlier release to measure too
 */
export async function rounds(
  directory: string,
  seconds: number,
  execArgv: readonly string[],
  release?: string,
): Promise<readonly Result[]> {
  const newEtcd = (): Worker<EtcdCalls> => new Worker(ETCD, [mkdtempSync(join(directory, 'etcd-'))]);
  const http = new RaftbeatCluster(directory, execArgv);
  const webSocket = new RaftbeatCluster(directory, execArgv, 'websocket');
  const httpDown = new RaftbeatCluster(directory, execArgv);
  const releaseHttp = new RaftbeatCluster(directory, execArgv, 'http', release);
  const releaseWebSocket = new RaftbeatCluster(directory, execArgv, 'websocket', release);
  const clusters = [http, webSocket, httpDown, ...(release ? [releaseHttp, releaseWebSocket] : [])];
  const lone = [...ONE_WRITER, ...(release ? OF_RELEASE : [])];
  const [etcd, etcdDown] = [newEtcd(), newEtcd()];
  const sides: Readonly<Record<Side, (order: Order) => Promise<Load>>> = {
    leader: (order) => http.load('leader', order),
    follower: (order) => http.load('follower', order),
    'leader, WebSocket': (order) => webSocket.load('leader', order),
    'follower, WebSocket': (order) => webSocket.load('follower', order),
    etcd: (order) => etcd.ask('load', order),
    'leader, one down': (order) => httpDown.load('leader', order),
    'etcd, one down': (order) => etcdDown.ask('load', order),
    'release: leader': (order) => releaseHttp.load('leader', order),
    'release: follower': (order) => releaseHttp.load('follower', order),
    'release: leader, WebSocket': (order) => releaseWebSocket.load('leader', order),
    'release: follower, WebSocket': (order) => releaseWebSocket.load('follower', order),
  };
  const measure = async (variants: readonly Variant[], phase: Phase): Promise<Result[]> => {
    const ms = (phase.share * seconds * 1_000) / (phase.rounds * variants.length);
    const loads = await alternate(variants, phase.rounds, ({ side, writers }) =>
      sides[side]({ writers, ms }),
    );
    return variants.map((variant, at) => ({ ...variant, loads: loads[at] ?? [] }));
  };
  try {
    // The clusters start one at a time, so that no two of them choose the same free port.
    for (const cluster of [etcd, etcdDown]) await cluster.ask('start');
    for (const cluster of clusters) await cluster.start();
    await Promise.all([httpDown.killFollower(), etcdDown.ask('killFollower')]);
    await measure(lone, WARM_UP);
    return [...(await measure(lone, LONE)), ...(await measure(MANY_WRITERS, CONCURRENT))];
  } finally {
    await Promise.all([...clusters, etcd, etcdDown].map((cluster) => cluster.end()));
  }
}

/**
 * Returns the rates and latencies across rounds, and the ratios to etcd and to each variant's base. A rate is a
 * mean, so that dividing two rates gives their ratio.
 */
export function summary(results: readonly Result[]): readonly Record<string, string | number>[] {
  return results.map(({ side, writers, etcd, base }) => {
    const all = (field: keyof Load, of: Side = side): number[] =>
      results.find((it) => it.writers === writers && it.side === of)?.loads.map((it) => it[field]) ?? [];
    const ratio = (field: keyof Load, to: Side = side): string =>
      to === side ? '' : describe(ratioOf(all(field), all(field, to)));
    return {
      writers,
      side,
      'ops/s': Math.round(sum(all('opsPerSecond')) / all('opsPerSecond').length),
      'p50 ms': median(all('p50')).toFixed(2),
      'p99 ms': median(all('p99')).toFixed(2),
      'ops/s : etcd': ratio('opsPerSecond', etcd),
      'p99 : etcd': ratio('p99', etcd),
      base: base ?? '',
      'ops/s : base': ratio('opsPerSecond', base),
      "writers' cores": median(all('cores')).toFixed(2),
      errors: sum(all('errors')),
    };
  });
}
