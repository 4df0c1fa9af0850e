// Measures the heap that the history of schedules takes on one node with a registry, on virtual time. Each
// schedule succeeds five times, and then fails five times with an error of full length.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { RaftNode } from 'raftbeat';
import { schedule } from 'raftbeat/schedule';
import { heapBytes } from '../support/heap.ts';
import { World } from '../support/virtual/time.ts';

const { values } = parseArgs({
  options: { schedules: { type: 'string', default: '10000' }, history: { type: 'string' } },
});

if (values.history === undefined) {
  const [without, full] = [inChild('none'), inChild('full')];
  const addedMb = (stage: keyof Heap): number => Number(((full[stage] - without[stage]) / 1e6).toFixed(1));
  console.table({
    'history adds, MB': { 'five successes': addedMb('successes'), 'and five failures': addedMb('failures') },
  });
} else console.log(JSON.stringify(await measure(values.history as 'full' | 'none')));

type Heap = Readonly<Record<'successes' | 'failures', number>>;

/** Each variant gets a process of its own, so that neither inherits the other's caches. */
function inChild(history: string): Heap {
  const args = [fileURLToPath(import.meta.url), '--schedules', values.schedules, '--history', history];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }));
}

async function measure(history: 'full' | 'none'): Promise<Heap> {
  const world = new World();
  // The registry's log has a limit of its own, which a busy node reaches with or without history.
  const raft = new RaftNode({ ip: 'alone', clock: world.host(), registry: { maxHistorySize: 65_536 } });
  raft.on('error', () => {}).on('warning', () => {});
  await world.settle(raft.elect(), 5_000);
  const job = (): void => {
    if (world.now > 55_000) throw new Error('x'.repeat(200));
  };
  for (let at = 0; at < Number(values.schedules); at++)
    void schedule(raft, { name: `tenant ${at}`, cron: '*/10 * * * * *', maxAttempts: 1, history }, job);
  await world.advance(55_000 - world.now);
  const successes = heapBytes();
  await world.advance(50_000);
  const failures = heapBytes();
  await world.settle(raft.stop(), 10_000);
  return { successes, failures };
}
