// Compares the CPU time of starting some registry schedules with that of starting ten times as many. Three nodes
// share this process, without a disk or sockets, so that fixed costs do not hide faster than linear growth.
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { MemoryNetwork, RaftNode } from 'raftbeat';
import { schedule } from 'raftbeat/schedule';
import { alternate } from './alternate.ts';
import { limitRun } from './bounds.ts';
import { describe, median, ratioOf } from './statistics.ts';

/** CPU times, in ms. */
type Costs = Readonly<Record<'registering' | 'running', number>>;

const MEMBERS = ['a', 'b', 'c'];
const WARM_UP_ROUNDS = 2;
/** Registering must end before the runs are due. */
const LEAD_MS_PER_SCHEDULE = 3;

const { values } = parseArgs({
  options: { schedules: { type: 'string', default: '100' }, rounds: { type: 'string', default: '10' } },
});
const sizes = [Number(values.schedules), 10 * Number(values.schedules)];
const rounds = Number(values.rounds);
limitRun((WARM_UP_ROUNDS + rounds) * 60_000);

await alternate(sizes, WARM_UP_ROUNDS, measure);
const [few = [], many = []] = await alternate(sizes, rounds, measure);
console.table({ registering: compare('registering'), running: compare('running') });

function compare(phase: keyof Costs): object {
  const [small, large] = [few.map((costs) => costs[phase]), many.map((costs) => costs[phase])];
  return {
    [`CPU ms, ${sizes[0]} schedules`]: Math.round(median(small)),
    [`CPU ms, ${sizes[1]} schedules`]: Math.round(median(large)),
    ratio: describe(ratioOf(large, small)),
  };
}

/** Registers schedules on a new cluster, and runs them all at the same moment. */
async function measure(count: number): Promise<Costs> {
  const network = new MemoryNetwork();
  const nodes = MEMBERS.map((ip) => {
    const transport = network.transport();
    return new RaftNode({ ip, members: MEMBERS, transport, registry: true, leaderTimeoutMs: 2_000 });
  });
  await Promise.all(nodes.map((node) => node.start()));
  const leader = await Promise.any(nodes.map((node) => node.elect().then(() => node)));
  const dueAtMs = 1_000 * Math.ceil((Date.now() + 500 + count * LEAD_MS_PER_SCHEDULE) / 1_000);
  const cron = `${new Date(dueAtMs).getUTCSeconds()} * * * * *`;

  const registering = await cpuMsOf(() => {
    for (const node of nodes)
      for (let at = 0; at < count; at++) void schedule(node, { name: `tenant ${at}`, cron }, () => {});
    return stored(leader, count, 0);
  });
  const succeeded = stored(leader, count, dueAtMs);
  const waitMs = dueAtMs - Date.now() - 50;
  if (waitMs < 0) throw new Error('the runs were due before all schedules were stored; use an idle machine');
  await sleep(waitMs);
  const running = await cpuMsOf(() => succeeded);
  await Promise.all(nodes.map((node) => node.stop()));
  return { registering, running };
}

/** Resolves when `count` schedules are stored with a success since `sinceMs`. With 0, they need no success. */
function stored(node: RaftNode, count: number, sinceMs: number): Promise<void> {
  const keys = new Set<string>();
  return new Promise((resolve) => {
    node.listen({ prefix: 'raftbeat/schedules/' }, (datum, key) => {
      const state = datum?.value as { lastSuccessAtMs?: number | null } | undefined;
      if ((state?.lastSuccessAtMs ?? 0) >= sinceMs) keys.add(key);
      if (keys.size === count) resolve();
    });
  });
}

/** Subtracts the fixed cost of a collection, which would lower the ratio. */
async function cpuMsOf(work: () => Promise<void>): Promise<number> {
  return (await grossCpuMsOf(work)) - (await grossCpuMsOf(async () => {}));
}

/** Includes the work's own garbage collection, which a small round would otherwise leave to the next one. */
async function grossCpuMsOf(work: () => Promise<void>): Promise<number> {
  emptyYoungGeneration();
  const before = process.cpuUsage();
  await work();
  emptyYoungGeneration();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

/** V8 promotes an object after it has survived two collections. */
function emptyYoungGeneration(): void {
  globalThis.gc?.({ type: 'minor' });
  globalThis.gc?.({ type: 'minor' });
}
