// Compares the import time of raftbeat with that of its two dependencies. `--against DIRECTORY` also times the
// raftbeat that resolves from that directory, such as a built checkout of an earlier release.
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Machine } from './report.ts';
import { describe, median, ratioOf } from './statistics.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '100' },
    against: { type: 'string' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-import.json') },
  },
});

const machine = new Machine();
const cases = [['eventemitter3', 'debug'], ['raftbeat'], ['raftbeat', 'raftbeat/http', 'raftbeat/file']].map(
  (imports) => ({ imports, times: [] as number[], otherTimes: [] as number[] }),
);
// Interleave the cases, so that machine noise affects them equally.
for (let run = 0; run < Number(values.runs); run++)
  for (const { imports, times, otherTimes } of cases) {
    times.push(msOf(imports));
    if (values.against !== undefined) otherTimes.push(msOf(imports, values.against));
  }

const [first = []] = cases.map(({ times }) => times);
const rows = cases.map(({ imports, times, otherTimes }) => ({
  imports: imports.join(', '),
  ms: Number(median(times).toFixed(1)),
  'relative to the first': times === first ? '' : describe(ratioOf(times, first)),
  ...(otherTimes.length > 0 && { 'relative to the other build': describe(ratioOf(times, otherTimes)) }),
}));
console.table(rows);
machine.report(values.json, { rows });

/** Times the imports in a fresh process, excluding its startup. */
function msOf(imports: readonly string[], cwd?: string): number {
  const all = imports.map((name) => `await import('${name}');`).join('');
  const program = `const from = performance.now(); ${all} console.log(performance.now() - from)`;
  return Number(spawnSync(process.execPath, ['--input-type=module', '--eval', program], { cwd }).stdout);
}
