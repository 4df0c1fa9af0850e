// Measures how a cluster handles thousands of schedules that are due at the same moment. The schedules are
// stored in the registry. By default, each has its own expression, and they catch up after all nodes were
// stopped. With --one-expression, they share one, and first fire on time.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.ts';
import { directoryOfRun, limitRun } from './bounds.ts';
import type { Result, Setup } from './burst/member.ts';
import { Machine } from './report.ts';
import { describe, rangeOf } from './statistics.ts';

const DAY_MS = 86_400_000;

const { values } = parseArgs({
  options: {
    schedules: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '5' },
    'one-expression': { type: 'boolean', default: false },
    'catch-up-at': { type: 'string', default: '2027-01-07T12:00:00Z' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-burst.json') },
  },
});
const rounds = Number(values.rounds);
const isDistinct = !values['one-expression'];
limitRun((rounds + 1) * 120_000);

const machine = new Machine();
const directory = directoryOfRun();
const members = await freeAddresses(3);
const children: ChildProcess[] = [];
try {
  // Each node shifts its wall clock to start at the given time. In the first run, the clocks reach 03:00 in
  // Berlin soon after the election. Each later run follows an outage of at least three days.
  const first = await run(Date.parse('2027-01-04T01:59:45Z'), isDistinct);
  const firing = isDistinct ? [] : [first];
  const catchingUp: Result[] = [];
  for (let round = 0; round < rounds; round++)
    catchingUp.push(await run(Date.parse(values['catch-up-at']) + round * 3 * DAY_MS, false));
  if (!isDistinct) print('firing', firing);
  print('catching up', catchingUp);
  machine.report(values.json, { firing, catchingUp });
} finally {
  for (const child of children) child.kill('SIGKILL');
}

function print(title: string, results: readonly Result[]): void {
  const range = (pick: (result: Result) => number) => rangeOf(results.map(pick));
  console.log(`${title}: median (range) of ${results.length}`);
  console.table({
    'CPU per run on all nodes, ms': describe(range(({ cpuMs, runs }) => cpuMs / runs)),
    'longest turn, ms': describe(range(({ longestTurnMs }) => longestTurnMs)),
    'last start, s late': describe(range(({ lastStartMs }) => lastStartMs / 1_000)),
    'schedule(), ms': describe(range(({ registrationMs }) => registrationMs)),
  });
}

/** Starts the cluster, and returns the combined result of its nodes. */
async function run(startsAtMs: number, onlyStores: boolean): Promise<Result> {
  const offsetMs = startsAtMs - Date.now();
  const setup: Setup = { schedules: Number(values.schedules), isDistinct, onlyStores, offsetMs };
  const cluster = members.map((address) =>
    fork(new URL('burst/member.mjs', import.meta.url), [JSON.stringify(setup)], {
      env: {
        ...process.env,
        RAFTBEAT_ADDRESS: address,
        RAFTBEAT_MEMBERS: members.join(),
        RAFTBEAT_DATA_DIR: join(directory, encodeURIComponent(address)),
      },
    }),
  );
  children.push(...cluster);
  const results: Result[] = await Promise.all(
    cluster.map(async (child) => (await once(child, 'message'))[0]),
  );
  await Promise.all(cluster.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  const highest = (field: keyof Result): number => Math.max(...results.map((result) => result[field]));
  const total = (field: keyof Result): number => results.reduce((sum, result) => sum + result[field], 0);
  return {
    runs: total('runs'),
    cpuMs: total('cpuMs'),
    longestTurnMs: highest('longestTurnMs'),
    lastStartMs: highest('lastStartMs'),
    registrationMs: highest('registrationMs'),
  };
}
