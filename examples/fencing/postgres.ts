/** Fencing in PostgreSQL: the UPDATE checks the token while it holds the row lock. */
import pg from 'pg';
import type { Guarded } from './guarded.ts';

/** Concurrent CREATE TABLE statements can fail despite IF NOT EXISTS, so a lock serializes them. */
const CREATE = `
  SELECT pg_advisory_xact_lock(1);
  CREATE TABLE IF NOT EXISTS reports (name text PRIMARY KEY, token bigint NOT NULL, value text NOT NULL)`;
const BEGIN = `INSERT INTO reports VALUES ($1, 0, '') ON CONFLICT DO NOTHING`;
const WRITE = `UPDATE reports SET token = $2, value = $3 WHERE name = $1 AND token <= $2`;
const READ = `SELECT token, value FROM reports WHERE name = $1 AND token > 0`;

export async function inPostgres(url: string, name = 'report'): Promise<Guarded> {
  const pool = new pg.Pool({ connectionString: url });
  // An idle connection fails when the database restarts. The pool replaces it, but an unhandled 'error' would
  // crash the process.
  pool.on('error', (error) => console.error(`PostgreSQL: ${error.message}`));
  await pool.query(CREATE);
  await pool.query(BEGIN, [name]);
  return {
    write: async (token, value) => (await pool.query(WRITE, [name, token, value])).rowCount === 1,
    read: async () => {
      const { rows } = await pool.query(READ, [name]);
      return rows[0] === undefined ? null : { token: Number(rows[0].token), value: rows[0].value };
    },
    close: () => pool.end(),
  };
}
