// Compares the write performance of three-node raftbeat and etcd clusters on the same disk, with all nodes up
// and with a follower down. With --datums N, measures follower catch-up with N keys instead.
// With --against TARBALL, a lone writer also runs on that release, such as one in test/compat/upgrades.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { directoryOfRun, limitRun } from './bounds.ts';
import { version } from './etcd.ts';
import { large } from './registry/large.ts';
import { rounds, summary } from './registry/rounds.ts';
import { unpack } from './release.ts';
import { Machine } from './report.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '300' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-registry.json') },
    against: { type: 'string' },
    datums: { type: 'string' },
    'cpu-prof': { type: 'string' },
  },
});
const seconds = Number(values.seconds);
/** The time limit for the whole run. */
const LIMIT_MS = 1_000 * (1.3 * seconds + 40);

const directory = directoryOfRun();
limitRun(LIMIT_MS);

const profile = values['cpu-prof'];
const execArgv = profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profile}`];
const machine = new Machine();
const result =
  values.datums === undefined ? await compared() : await large(directory, Number(values.datums), execArgv);
machine.report(values.json, result);

async function compared(): Promise<object> {
  const samples = await rounds(directory, seconds, execArgv, values.against && unpack(values.against));
  const table = summary(samples);
  console.table(table);
  return { etcd: version(), seconds, table, samples };
}
