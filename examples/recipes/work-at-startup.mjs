/**
 * Lets one instance finish a data migration before any new instance serves requests. It holds a second election,
 * because the old release still leads the service's own. Set DATABASE_URL, or use any other kind of record.
 *
 * Every instance is elected in turn, so a marker tells later instances to skip the work. If an instance crashes
 * before it has written the marker, the next one repeats the work.
 *
 * Do not block the event loop: run a command with `await promisify(exec)('prisma migrate deploy')`, and not with
 * `execSync`. An instance that is blocked or cannot reach the database for about 5 s loses its lease, and another
 * starts the same work. A longer `leaderTimeoutMs` for `startup` tolerates more, but also makes the first start
 * and a failover take that long.
 *
 *     DATABASE_URL=postgres://localhost/billing node examples/recipes/work-at-startup.mjs
 */
import pg from 'pg';
import { inPostgres, Replica } from 'raftbeat/replicas';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
pool.on('error', (error) => console.error(error.message));

const startup = new Replica({ record: inPostgres(pool, 'billing-startup', { schema: 'public' }) });
try {
  // This fails with ABORTED after ten minutes. The returned signal is aborted if leadership is lost.
  const { signal } = await startup.elect({ signal: AbortSignal.timeout(600_000) });
  await pool.query('CREATE TABLE IF NOT EXISTS finished_steps (name text PRIMARY KEY)');
  const marker = await pool.query("SELECT FROM finished_steps WHERE name = 'prices'");
  if (marker.rowCount === 0) {
    console.log('importing the prices');
    signal.throwIfAborted();
    await pool.query("INSERT INTO finished_steps VALUES ('prices')");
  }
} finally {
  await startup.stop();
}

const raft = new Replica({ record: inPostgres(pool, 'billing', { schema: 'public' }), stopOnSignals: true });
await raft.start();
console.log('ready for requests');
await raft.whileLeader(() => console.log('running the job'));
