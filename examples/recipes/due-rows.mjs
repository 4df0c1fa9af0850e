/**
 * Runs the schedules that users create. They are rows in the table of due-rows.sql, and one schedule finds the
 * due rows every minute. Create that table, set DATABASE_URL, and start this program on every instance.
 *
 * When a user saves a schedule, set `due` with the `nextRun()` call below, which throws if the expression or the
 * zone is invalid. For a single run, set `cron` to a future date and time, such as 2030-03-01T08:00:00.
 *
 * A row stays due until it has been sent, so downtime or an error only delays it. A failing row does not hold up
 * the others, and the dashboard shows its error. A crash or a failed UPDATE after sending sends that row again, so
 * use `id` and `due` as the idempotency key.
 *
 *     DATABASE_URL=postgres://localhost/billing node examples/recipes/due-rows.mjs
 */
import { Cron } from 'croner';
import pg from 'pg';
import { startJobs } from 'raftbeat/jobs';
import { inPostgres } from 'raftbeat/replicas';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const jobs = await startJobs({ record: inPostgres(pool, 'billing', { schema: 'public' }) });

/** Returns when the row is due next. */
async function send({ id, cron, time_zone, due }, now) {
  // Without fixedTimeRule, '30 2,14 * * *' is due twice at 02:30 when daylight saving ends.
  const next = new Cron(cron, { timezone: time_zone, fixedTimeRule: 'no-wildcard' }).nextRun(now);
  console.log('sending the report to', id, 'for', due);
  return next;
}

const record = inPostgres(pool, 'billing-due', { schema: 'public' });
const options = { name: 'subscriptions', cron: '* * * * *', record, timeoutMs: 3_600_000 };
jobs.schedule(options, async ({ scheduledAt, signal }) => {
  const { rows } = await pool.query('SELECT * FROM subscriptions WHERE due <= $1', [scheduledAt]);
  const errors = new Map();
  for (const row of rows) {
    signal.throwIfAborted();
    const next = await send(row, scheduledAt).catch((error) => errors.set(row.id, error));
    if (errors.has(row.id)) continue;
    // If the user has changed `due` meanwhile, keep that change.
    // Do not catch this error, or every row that is sent during a database outage is sent again.
    await pool.query('UPDATE subscriptions SET due = $1 WHERE id = $2 AND due = $3', [next, row.id, row.due]);
  }
  // Pass the errors themselves, so that raftbeat can show their causes and mask their commands.
  if (errors.size > 0) throw new AggregateError(errors.values(), `could not send to ${[...errors.keys()]}`);
});
