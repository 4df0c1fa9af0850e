/** A service that waits for a PostgreSQL session advisory lock, and leads while it holds the lock. */
import pg from 'pg';
import { Job } from './job.ts';
import { memberArguments, serveMember } from './member.ts';

const { directory, options } = memberArguments();
const client = new pg.Client({ connectionString: options.url });
let leads = false;
const job = new Job((step) => step.then(() => client.query('SELECT pg_advisory_unlock(1)')));

async function acquire(): Promise<void> {
  await client.query('SELECT pg_advisory_lock(1)');
  leads = true;
  job.start();
}

serveMember(
  {
    start: async () => {
      await client.connect();
      void acquire();
    },
    leads: () => leads,
    job,
    resign: async () => {
      leads = false;
      await client.query('SELECT pg_advisory_unlock(1)');
      void acquire();
    },
  },
  directory,
);
