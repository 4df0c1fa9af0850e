// Compares the import time of raftbeat with that of its two dependencies.
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Machine } from './report.ts';
import { describe, median, ratioOf } from './statistics.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '100' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-import.json') },
  },
});

const machine = new Machine();
const cases = [
  { imports: ['eventemitter3', 'debug'], times: [] as number[] },
  { imports: ['raftbeat'], times: [] as number[] },
  { imports: ['raftbeat', 'raftbeat/http', 'raftbeat/file'], times: [] as number[] },
];
// Interleave the cases, so that machine noise affects them equally.
for (let run = 0; run < Number(values.runs); run++)
  for (const one of cases) one.times.push(msOf(one.imports));

const [first = []] = cases.map(({ times }) => times);
const rows = cases.map(({ imports, times }) => ({
  imports: imports.join(', '),
  ms: Number(median(times).toFixed(1)),
  'relative to the first': times === first ? '' : describe(ratioOf(times, first)),
}));
console.table(rows);
machine.report(values.json, { rows });

/** Times the imports in a fresh process, excluding its startup. */
function msOf(imports: readonly string[]): number {
  const all = imports.map((name) => `await import('${name}');`).join('');
  const program = `const from = performance.now(); ${all} console.log(performance.now() - from)`;
  return Number(spawnSync(process.execPath, ['--input-type=module', '--eval', program]).stdout);
}
