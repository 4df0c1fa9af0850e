// A script that imports the service's module. Run it with ROLE=script. It must stop the replica before it
// ends the pool, or the lease's connection keeps the process alive.
import { jobs, pool } from './app.ts';

try {
  await pool.query('CREATE TABLE IF NOT EXISTS prices (cents integer)');
} finally {
  await jobs.stop();
  await pool.end();
}
