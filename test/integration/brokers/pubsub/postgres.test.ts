import pg from 'pg';
import { test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { hasPostgres, startPostgres } from '../../../support/servers/postgres.ts';
import { expectToSurvive } from './suite.ts';

test.runIf(await hasPostgres())('the pg example survives stray messages and a broker restart', async () => {
  const server = await startPostgres();
  cleanups.push(() => server.end());
  const { url } = server;
  await expectToSurvive('postgres.ts', {
    url,
    crash: () => server.crash(),
    recover: () => server.recover(),
    async publish(topic, text) {
      const client = new pg.Client(url);
      await client.connect();
      await client.query('select pg_notify($1, $2)', [topic, text]);
      await client.end();
    },
  });
});
