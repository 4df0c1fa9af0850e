// Counts the bytes that schedules write to their record. Each schedule is due every ten minutes, at a second of
// its own. It runs on virtual time, so the result does not depend on the machine.
import { parseArgs } from 'node:util';
import { RaftNode } from 'raftbeat';
import type { RecordCallOptions } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { World } from '../support/virtual/time.ts';

const { values } = parseArgs({ options: { schedules: { type: 'string', default: '1,25,500' } } });
const PERIOD_MS = 600_000;
const DAY_MS = 86_400_000;
/** The history keeps this many successes of each schedule. */
const WARM_UP_PERIODS = 5;

class CountingRecord extends MemoryRecord {
  bytes = 0;

  override swap(expected: string | null, next: string, options: RecordCallOptions): Promise<boolean> {
    this.bytes += Buffer.byteLength(next);
    return super.swap(expected, next, options);
  }
}

async function measure(schedules: number): Promise<object> {
  const world = new World();
  const record = new CountingRecord();
  const raft = new RaftNode({ ip: 'billing-0.billing:7000', clock: world.host(), preset: 'service' });
  raft.on('warning', () => {});
  await world.settle(raft.elect(), 10_000);
  let runs = 0;
  for (let at = 0; at < schedules; at++) {
    const cron = `${Math.floor(at / 10) % 60} ${at % 10}-59/10 * * * *`;
    void schedule(raft, { name: `tenant ${at}`, cron, record }, () => void runs++);
  }
  await world.advance(WARM_UP_PERIODS * PERIOD_MS);
  runs = 0;
  record.bytes = 0;
  await world.advance(PERIOD_MS);
  const row = {
    schedules,
    runs,
    'record, kB': (record.value?.length ?? 0) / 1e3,
    'per run, kB': Math.round(record.bytes / runs) / 1e3,
    'per day, MB': Math.round((record.bytes * DAY_MS) / PERIOD_MS / 1e3) / 1e3,
  };
  await world.settle(raft.stop(), 10_000);
  return row;
}

const rows = [];
for (const schedules of values.schedules.split(',')) rows.push(await measure(Number(schedules)));
console.table(rows);
