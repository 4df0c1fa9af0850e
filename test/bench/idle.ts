// Compares the CPU time of idle nodes from `fromEnv` with those of a packed release. All clusters run at once, so a
// change in the machine's speed affects both builds alike. It measures the last build, in `dist`.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.ts';
import { PREVIOUS_VERSION } from '../support/previous-release.ts';
import { directoryOfRun } from './bounds.ts';
import { unpack } from './release.ts';
import { cpuMs } from './rest/usage.ts';
import { describe, ratioOf, sum } from './statistics.ts';

const { values } = parseArgs({
  options: {
    against: { type: 'string', default: `test/compat/upgrades/raftbeat-${PREVIOUS_VERSION}.tgz` },
    clusters: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '30' },
    seconds: { type: 'string', default: '60' },
  },
});
const directory = directoryOfRun();
const release = unpack(values.against);

const PROGRAM = `
  import { fromEnv } from 'raftbeat/env';
  process.on('disconnect', () => process.exit());
  const raft = fromEnv({ preset: process.argv[1] }).on('warning', () => {});
  await raft.start();
  await raft.waitForLeader();
  process.send('ready');`;

/** @param cwd the folder of a package, in which `raftbeat` resolves to that package */
async function startCluster(cwd: string, preset: string): Promise<ChildProcess[]> {
  const members = await freeAddresses(3);
  const shared = { ...process.env, RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_DATA_DIR: directory };
  const nodes = members.map((RAFTBEAT_ADDRESS) =>
    spawn(process.execPath, ['--input-type=module', '-e', PROGRAM, preset], {
      cwd,
      env: { ...shared, RAFTBEAT_ADDRESS },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    }),
  );
  await Promise.all(nodes.map((node) => once(node, 'message', { signal: AbortSignal.timeout(60_000) })));
  return nodes;
}

const cpuOf = (cluster: readonly ChildProcess[]): number =>
  sum(cluster.map(({ pid }) => cpuMs(pid as number)));

async function measure(clusters: readonly (readonly ChildProcess[])[]): Promise<number[]> {
  await delay(1_000 * Number(values['warm-up']));
  const before = clusters.map(cpuOf);
  await delay(1_000 * Number(values.seconds));
  return clusters.map((cluster, at) => cpuOf(cluster) - (before[at] as number));
}

for (const preset of ['service', 'lan']) {
  const current: ChildProcess[][] = [];
  const released: ChildProcess[][] = [];
  for (let count = 0; count < Number(values.clusters); count++) {
    const pair = await Promise.all([startCluster('.', preset), startCluster(release, preset)]);
    current.push(pair[0]);
    released.push(pair[1]);
  }
  const [now, then] = await Promise.all([measure(current), measure(released)]);
  console.log(`preset '${preset}': ${describe(ratioOf(now, then))} times the CPU of ${values.against}`);
  for (const node of [current, released].flat(2)) node.kill('SIGKILL');
}
