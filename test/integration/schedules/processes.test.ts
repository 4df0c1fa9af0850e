import { test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { checkUnderFaults } from './faults.ts';

test('three nodes lose no scheduled run despite restarts, SIGKILL and SIGSTOP', () => checkUnderFaults(''));

test.runIf(await hasPostgres())(
  'three replicas on PostgreSQL lose no scheduled run despite restarts, SIGKILL and SIGSTOP',
  async () => {
    const postgres = await startPostgres();
    cleanups.push(() => postgres.end());
    await checkUnderFaults(postgres.url);
  },
);
