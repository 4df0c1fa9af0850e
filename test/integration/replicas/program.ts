// A service with one replica. It appends its observations to a log file that is shared by all processes of a
// test.
import { appendFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { inPostgres, Replica, type SharedRecord } from 'raftbeat/replicas';
import { nowMs } from '../../bench/failover/watch.ts';
import { endWithParent } from '../../support/parent.ts';
import { connect } from '../records/open.ts';

export interface Settings {
  readonly url: string;
  readonly name: string;
  readonly logFile: string;
  readonly leaderTimeoutMs: number;
  /** How long the job keeps running after its signal is aborted. */
  readonly cleanupMs?: number;
  readonly wallOffsetMs?: number;
  /** Whether a query occupies the pool's only connection for the life of the process. */
  readonly fillsPool?: boolean;
}

export interface Entry {
  readonly type: 'started' | 'leading' | 'makeLeader' | 'jobStart' | 'jobEnd' | 'warning' | 'error';
  readonly pid: number;
  /**
   * When the event was logged, on the machine's monotonic clock. For an event of type `leading`, `isLeader()`
   * was true at some point between `since` and `at`.
   */
  readonly at: number;
  readonly since?: number;
  readonly token?: number;
  readonly text?: string;
}

const settings: Settings = JSON.parse(process.env['SETTINGS'] ?? '');
const { leaderTimeoutMs, cleanupMs = 0, wallOffsetMs = 0 } = settings;

function log(type: Entry['type'], fields: Partial<Entry> = {}): void {
  appendFileSync(settings.logFile, `${JSON.stringify({ type, pid: process.pid, at: nowMs(), ...fields })}\n`);
}

// Under pm2, do not exit when the parent disconnects, because pm2 disconnects a worker before stopping it.
// pm2 cleans up its own workers.
if (process.env['pm_id'] === undefined) endWithParent();

const wallNow = Date.now;
Date.now = () => wallNow() + wallOffsetMs;

function onFullPool(): SharedRecord {
  const pool = new pg.Pool({ connectionString: settings.url, max: 1 });
  void pool.query('SELECT pg_sleep(600)');
  return inPostgres(pool, settings.name, { schema: 'public' });
}

const raft = new Replica({
  record: settings.fillsPool ? onFullPool() : connect(settings.url).open(settings.name),
  label: String(process.pid),
  leaderTimeoutMs,
  handoverMs: 5 * leaderTimeoutMs,
  stopOnSignals: true,
});
raft.on('makeLeader', ({ leader }) => log('makeLeader', { text: leader.ip }));
for (const type of ['warning', 'error'] as const)
  raft.on(type, ({ code, message }: { code: string; message: string }) =>
    log(type, { text: `${code}: ${message}` }),
  );

function sample(): void {
  const since = nowMs();
  if (raft.isLeader()) log('leading', { since, token: raft.term });
}
setInterval(sample, 25);

void raft.whileLeader(async ({ signal }) => {
  log('jobStart');
  sample();
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
  await delay(cleanupMs);
  log('jobEnd');
});
await raft.start();
log('started');
process.send?.('ready');
