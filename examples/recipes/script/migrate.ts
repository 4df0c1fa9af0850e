// A script that imports the service's module. Run it with ROLE=script. It must stop the replica before it
// ends the pool, or the lease's connection keeps the process alive.
//
//   ROLE=script DATABASE_URL=postgres://localhost/billing node examples/recipes/script/migrate.ts
import { jobs, pool } from './app.ts';

try {
  await pool.query('CREATE TABLE IF NOT EXISTS prices (cents integer)');
} finally {
  await jobs.stop();
  await pool.end();
}
