// Measures the throughput and allocations of each input that the core handles in a stable cluster. It covers
// small and large clusters, and compares the results with liferaft. Also measures the heap size of an idle
// core.
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { inputs, others } from './hot-path/cases.ts';
import { membersOf } from './hot-path/cores.ts';
import { bytesPerPair } from './hot-path/heap.ts';
import { liferaft } from './hot-path/liferaft.ts';
import { bytesPerCall, type Case, rounds } from './hot-path/rounds.ts';
import { Machine } from './report.ts';
import { describe, type Estimate, median, ratioOf } from './statistics.ts';

const FEW = 3;
const MANY = 51;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '500' },
    json: { type: 'string', default: join(tmpdir(), 'raftbeat-bench-hot-path.json') },
  },
});

const rival = liferaft();
const few = inputs(FEW);
const cases: readonly Case[] = [...few, ...others(), ...rival.cases];
/** Maps each raftbeat case to its liferaft equivalent. */
const rivals = new Map<Case, Case>([
  [few[0], rival.cases[0]],
  [few[1], rival.cases[1]],
]);
const many = inputs(MANY);

const machine = new Machine();
const rates = await rounds(cases, Number(values.rounds));
const rows = [];
for (const [at, one] of cases.entries()) {
  const manyMembers = many[few.indexOf(one)];
  rows.push({
    name: one.name,
    callsPerSecond: Math.round(median(rates[at] ?? [])),
    timesLiferaft: timesRival(at),
    bytesPerCall: await bytesPerCall(one),
    bytesPerCallOfMany: manyMembers === undefined ? null : await bytesPerCall(manyMembers),
  });
}
rival.end();
const heap = bytesPerPair(membersOf(FEW));

console.table(
  rows.map((row) => ({
    input: row.name,
    'calls/s': row.callsPerSecond.toLocaleString('en'),
    'times liferaft': row.timesLiferaft === null ? '' : describe(row.timesLiferaft),
    'bytes/call': row.bytesPerCall,
    [`bytes/call, ${MANY} members`]: row.bytesPerCallOfMany ?? '',
  })),
);
console.log(
  `heap of an idle peer set and its core: ${heap.follower} bytes following, ${heap.leader} leading`,
);
machine.report(values.json, { rows, heap });

/** Returns a case's throughput relative to its liferaft equivalent. */
function timesRival(at: number): Estimate | null {
  const other = rivals.get(cases[at] as Case);
  if (other === undefined) return null;
  const theirs = rates[cases.indexOf(other)] ?? [];
  return ratioOf(rates[at] ?? [], theirs);
}
