// Measures how a cluster handles thousands of schedules that are due at the same moment. The schedules are
// stored in the registry. In the first run, the schedules fire on time. In the second run, they catch up
// after all nodes were stopped.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { freeAddresses } from '../support/ports.js';
import { directoryOfRun, limitRun } from './bounds.js';
import type { Result, Setup } from './burst/member.js';
import { Machine } from './report.js';

const { values } = parseArgs({
  options: {
    schedules: { type: 'string', default: '10000' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-burst.json') },
  },
});
limitRun(240_000);

const machine = new Machine();
const directory = directoryOfRun();
const members = await freeAddresses(3);
const children: ChildProcess[] = [];
try {
  // The schedules are due daily at 03:00 Berlin time. Each node shifts its wall clock to start at the given
  // time. In the first run, the clocks reach 03:00 soon after the election. The second run starts three days
  // later, so the schedules must catch up.
  const firing = await run('2027-01-04T01:59:40Z');
  const catchingUp = await run('2027-01-07T12:00:00Z');
  console.table({ firing, 'catching up': catchingUp });
  machine.report(values.json, { firing, catchingUp });
} finally {
  for (const child of children) child.kill('SIGKILL');
}

async function run(startsAt: string) {
  const setup: Setup = { schedules: Number(values.schedules), offsetMs: Date.parse(startsAt) - Date.now() };
  const cluster = members.map((address) =>
    fork(new URL('burst/member.mjs', import.meta.url), [JSON.stringify(setup)], {
      env: {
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
  const highest = (pick: (result: Result) => number): number =>
    Number(Math.max(...results.map(pick)).toFixed(2));
  const total = (field: 'runs' | 'cpuMs'): number => results.reduce((sum, result) => sum + result[field], 0);
  return {
    runs: total('runs'),
    'CPU per run on all nodes, ms': Number((total('cpuMs') / total('runs')).toFixed(3)),
    'longest turn, ms (target 50)': highest(({ longestTurnMs }) => longestTurnMs),
    'last start, s late (target 5)': highest(({ lastStartMs }) => lastStartMs / 1_000),
    'schedule(), ms (target 0.5)': highest(({ registrationMs }) => registrationMs),
    'with a new expression': highest(({ validationMs }) => validationMs),
  };
}
