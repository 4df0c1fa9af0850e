import type { Peer } from './raftbeat.ts';
import { RaftbeatCluster, until } from './raftbeat.ts';

/** How many writes the restarted follower missed. */
const MISSED = 10;
/** How long the idle cluster is measured. This covers at least five heartbeats. */
const REST_MS = 2_000;

/** The duration of a step, and the leader's longest event loop block during it. */
interface Step {
  readonly ms: number;
  readonly leaderBlockedMs: number;
}

/** Loads `count` keys, then measures heartbeats and follower catch-up. */
export async function large(directory: string, count: number, execArgv: readonly string[]): Promise<object> {
  const cluster = new RaftbeatCluster(directory, execArgv);
  process.once('exit', () => cluster.kill());
  await cluster.start();
  const first = await cluster.find({ leads: true });
  const filled = await timed(first, () => first.worker.ask('fill', count));
  const leader = await cluster.find({ leads: true });
  const follower = await cluster.find({ leads: false });
  const last = `service/${count - 1}`;
  const step = (action: () => Promise<unknown>): Promise<Step> => timed(leader, action);
  await until(() => follower.worker.ask('has', last));
  await follower.worker.ask('traffic');
  const rest = await step(() => new Promise((resolve) => setTimeout(resolve, REST_MS)));
  const { beatBytes } = await follower.worker.ask('traffic');
  const restarted = await returned(cluster, leader, follower, MISSED);
  const { dataBeats } = await follower.worker.ask('traffic');
  const behind = await returned(cluster, leader, follower, count);
  const joiner = await cluster.joiner();
  const joined = await step(async () => {
    await leader.worker.ask('addPeer', joiner.ip);
    await until(() => joiner.worker.ask('has', last));
  });
  await cluster.end();
  console.table({ filled, rest, restarted, behind, joined });
  console.log(`idle heartbeat: ${beatBytes} bytes; messages to catch up on ${MISSED} writes: ${dataBeats}`);
  return { count, beatBytes, dataBeats, filled, rest, restarted, behind, joined };
}

/** Measures how long a restarted follower takes to catch up on the writes that it missed. */
async function returned(
  cluster: RaftbeatCluster,
  leader: Peer,
  follower: Peer,
  writes: number,
): Promise<Step> {
  await follower.worker.killed();
  await leader.worker.ask('fill', writes);
  await leader.worker.ask('publish', `missed/${writes}`);
  await cluster.restart(follower);
  return timed(leader, () => until(() => follower.worker.ask('has', `missed/${writes}`)));
}

async function timed(leader: Peer, action: () => Promise<unknown>): Promise<Step> {
  await leader.worker.ask('loopBlocked');
  const startedAt = performance.now();
  await action();
  const ms = Math.round(performance.now() - startedAt);
  return { ms, leaderBlockedMs: Math.round(10 * (await leader.worker.ask('loopBlocked'))) / 10 };
}
