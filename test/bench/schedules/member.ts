// One node of a three-node cluster, with HTTP, a file store and the 'service' preset.
import { setTimeout as sleep } from 'node:timers/promises';
import { Cron } from 'croner';
import pg from 'pg';
import { fromEnv } from 'raftbeat/env';
import { inPostgres } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { endWithParent } from '../../support/parent.ts';

export interface Setup {
  readonly idleSchedules: number;
  /** The database that stores the schedules' state. If undefined, the registry stores it. */
  readonly databaseUrl: string | undefined;
}

export interface Command {
  readonly measure: 'cpuMs' | 'latenessMs';
  readonly ms: number;
}

const MAX_IDLE_CPU_MS = 50;

endWithParent();
const { idleSchedules, databaseUrl }: Setup = JSON.parse(process.argv[2] ?? '');
const record = databaseUrl
  ? inPostgres(new pg.Pool({ connectionString: databaseUrl }), `idle-${idleSchedules}`, { schema: 'public' })
  : undefined;
const raft = fromEnv({ registry: record === undefined, stopOnSignals: false });
const distantMonth = ((new Date().getUTCMonth() + 6) % 12) + 1;
for (let at = 0; at < idleSchedules; at++) {
  const cron = `${at % 60} ${Math.floor(at / 60) % 24} 1 ${distantMonth} *`;
  void schedule(raft, { name: `idle ${at}`, cron, timeZone: 'Europe/Berlin', record }, () => {});
}
await raft.start();
await raft.waitForLeader();
// Storing the new schedules is not an idle cost, so wait until this process has finished with them.
do await sleep(1_000);
while ((await cpuMs(2_000)) > MAX_IDLE_CPU_MS);
globalThis.gc?.();
process.on('message', async ({ measure, ms }: Command) =>
  process.send?.(await { cpuMs, latenessMs }[measure](ms)),
);
process.send?.('ready');

async function cpuMs(ms: number): Promise<number> {
  const before = process.cpuUsage();
  await sleep(ms);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

/**
 * Measures how late raftbeat and croner start their runs. They fire in alternate seconds, so that neither
 * delays the other.
 */
async function latenessMs(ms: number): Promise<Record<'raftbeat' | 'croner', number[]>> {
  const samples = { raftbeat: [] as number[], croner: [] as number[] };
  const plain = new Cron('1-59/2 * * * * *', () => {
    if (raft.isLeader()) samples.croner.push((Date.now() - 1_000) % 2_000);
  });
  const options = { name: 'lateness', cron: '*/2 * * * * *', record, signal: AbortSignal.timeout(ms) };
  await schedule(raft, options, ({ scheduledAt }) =>
    samples.raftbeat.push(Date.now() - scheduledAt.getTime()),
  );
  plain.stop();
  return samples;
}
