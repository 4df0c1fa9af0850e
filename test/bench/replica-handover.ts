// Measures how long a handover leaves replicas with default options without a leader. It runs on virtual time,
// with one seed for each trial, so the result does not depend on the machine. A database call takes 2 ms.
import { parseArgs } from 'node:util';
import { ReplicaCluster } from '../support/virtual/replica-cluster.ts';
import { median, quantile } from './statistics.ts';

const { values } = parseArgs({ options: { trials: { type: 'string', default: '300' } } });
const DEFAULT_TIMEOUT_MS = 5_000;

async function measure(replicas: number, crashed: boolean, seed: number): Promise<number> {
  const cluster = new ReplicaCluster(seed);
  // A handover waits for a follower's next poll, so the replicas must start at unrelated times.
  for (let started = 0; started < replicas; started++) {
    cluster.start({ leaderTimeoutMs: DEFAULT_TIMEOUT_MS });
    await cluster.run(DEFAULT_TIMEOUT_MS * (1 + cluster.random.next()));
  }
  const { leader, now: stoppedAt } = cluster;
  if (leader === undefined) throw new Error(`seed ${seed}: no leader was elected`);
  let electedAt: number | undefined;
  for (const { replica } of cluster.processes)
    void replica.whileLeader(() => {
      if (replica !== leader.replica) electedAt ??= cluster.now;
    });
  void leader.replica.stop({ crashed });
  await cluster.run(2 * DEFAULT_TIMEOUT_MS);
  if (electedAt === undefined) throw new Error(`seed ${seed}: no replica took over`);
  return Math.round(electedAt - stoppedAt);
}

const rows = [];
for (const replicas of [3, 2])
  for (const crashed of [false, true]) {
    const gaps: number[] = [];
    for (let seed = 1; seed <= Number(values.trials); seed++)
      gaps.push(await measure(replicas, crashed, seed));
    gaps.sort((a, b) => a - b);
    rows.push({ replicas, crashed, median: median(gaps), p90: quantile(gaps, 0.9), maximum: gaps.at(-1) });
  }
console.log(`Virtual ms from stop() until another replica starts its job, in ${values.trials} trials:`);
console.table(rows);
