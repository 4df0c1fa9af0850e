// Measures how long a handover leaves three nodes without a leader. They run in this process, over HTTP and with
// file stores. `--baseline DIR` takes turns with the build of another version in that directory.
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type { RaftNode } from 'raftbeat';
import { freeAddresses } from '../../src/cli/demo/addresses.ts';
import { describe, rangeOf, ratioOf } from './statistics.ts';

const { values } = parseArgs({
  options: { baseline: { type: 'string' }, rounds: { type: 'string', default: '100' } },
});
const TIMEOUT_MS = 500;
const WARM_UP_ROUNDS = 20;
const directory = mkdtempSync(join(tmpdir(), 'raftbeat-handover-'));
const ignore = (): void => {};

async function startCluster(root: string): Promise<readonly RaftNode[]> {
  const load = (name: string) =>
    import(pathToFileURL(createRequire(resolve(root, 'package.json')).resolve(name)).href);
  const [{ RaftNode }, { HttpTransport }, { FileStore }] = await Promise.all(
    ['raftbeat', 'raftbeat/http', 'raftbeat/file'].map(load),
  );
  const members = await freeAddresses(3);
  const nodes = members.map((ip): RaftNode => {
    const store = new FileStore(join(directory, ip.replace(':', '-')));
    return new RaftNode({
      ip,
      members,
      store,
      transport: new HttpTransport(),
      registry: true,
      leaderTimeoutMs: TIMEOUT_MS,
    });
  });
  await Promise.all(nodes.map((node) => node.on('warning', ignore).start()));
  await Promise.all(nodes.map((node) => node.waitForLeader()));
  return nodes;
}

/** Resolves with the next node that leads, other than in `term`. */
async function leaderOf(nodes: readonly RaftNode[], term?: number): Promise<RaftNode> {
  for (; ; await new Promise(setImmediate)) {
    const leader = nodes.find((node) => node.isLeader() && node.term !== term);
    if (leader !== undefined) return leader;
  }
}

const KINDS = [
  { name: 'idle resign(to)', share: 1, ledMs: 30 },
  // A new leader does not hand over after a crash.
  { name: 'crashed stop', share: 0.3, ledMs: TIMEOUT_MS + 50, crashes: true },
  { name: 'resign(to), 200 writes/s', share: 1, ledMs: 60, writes: true },
];

async function measure(
  nodes: readonly RaftNode[],
  { ledMs, crashes, writes }: (typeof KINDS)[number],
): Promise<number> {
  const leader = await leaderOf(nodes);
  const writer = writes ? setInterval(() => leader.publish('key', 1).catch(ignore), 5) : undefined;
  await sleep(ledMs + 5 * Math.random());
  const [since, term] = [performance.now(), leader.term];
  const ended = crashes
    ? leader.stop({ crashed: true })
    : leader.resign(nodes.at(nodes.indexOf(leader) - 1)?.ip).catch(ignore);
  await leaderOf(nodes, term);
  const ms = performance.now() - since;
  clearInterval(writer);
  await ended;
  await leader.start();
  return ms;
}

const clusters = [await startCluster('.')];
if (values.baseline !== undefined) clusters.push(await startCluster(values.baseline));
for (const kind of KINDS) {
  const sides = clusters.map((nodes, at) => ({
    nodes,
    name: at === 0 ? 'this build' : 'baseline',
    gaps: [] as number[],
  }));
  // Both builds share Node's own code, so the one that goes first would pay for compiling it.
  for (let round = 0; round < WARM_UP_ROUNDS * kind.share; round++)
    for (const { nodes } of sides) await measure(nodes, kind);
  for (let round = 0; round < Number(values.rounds) * kind.share; round++)
    for (const { nodes, gaps } of round % 2 === 0 ? sides : sides.toReversed())
      gaps.push(await measure(nodes, kind));
  console.log(kind.name);
  for (const { name, gaps } of sides) {
    // An election starts one timeout after the last heartbeat, which may be a fifth of a timeout old.
    const elections = gaps.filter((ms) => ms >= 0.8 * TIMEOUT_MS).length;
    console.log(`  ${name}: ${describe(rangeOf(gaps))} ms; ${elections} of ${gaps.length} became elections`);
  }
  const [own, baseline] = sides;
  if (own && baseline) console.log(`  ratio: ${describe(ratioOf(own.gaps, baseline.gaps))}`);
}
await Promise.all(clusters.flat().map((node) => node.stop()));
rmSync(directory, { recursive: true });
