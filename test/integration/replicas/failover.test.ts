import { describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { hasPostgres, type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { backends, messages, newReplica, poolOn, proxyTo, type WatchedReplica } from './support.ts';

const TIMEOUT = 2_000;

async function started(server: Promise<Postgres>): Promise<Postgres> {
  const postgres = await server;
  cleanups.push(() => postgres.end());
  return postgres;
}

const leadersOf = (replicas: readonly WatchedReplica[]) => replicas.filter((replica) => replica.isLeader());

describe.skipIf(!(await hasPostgres()))('with a PostgreSQL standby', () => {
  test('raftbeat replicas report that the standby is read-only, and elect a leader after its promotion', async () => {
    const primary = await started(startPostgres());
    const standby = await started(primary.standby());
    await poolOn(primary.port).query(`ALTER SYSTEM SET synchronous_standby_names = '*'`);
    await poolOn(primary.port).query('SELECT pg_reload_conf()');
    const address = await proxyTo(primary.port);
    const replicas = [1, 2, 3].map(() => newReplica(poolOn(address.port), 'lease', TIMEOUT));
    const { fencingToken } = await Promise.race(replicas.map((replica) => replica.elect()));

    address.target = standby.port;
    await primary.crash();
    for (const replica of replicas)
      await expect
        .poll(() => replica.metrics().health)
        .toMatchObject({ ok: false, text: expect.stringMatching(/no leader.*read-only/) });

    await standby.promote();
    await expect.poll(() => replicas.every((replica) => replica.metrics().health.ok)).toBe(true);
    expect(leadersOf(replicas).map((replica) => replica.term > fencingToken)).toEqual([true]);
    expect(replicas.flatMap((replica) => messages(replica, 'RECORD_ROLLED_BACK'))).toEqual([]);
  });

  test('if a synchronous standby crashes and is later promoted, the lease is not rolled back', async () => {
    const primary = await started(startPostgres());
    const standby = await started(primary.standby());
    const admin = poolOn(primary.port);
    await admin.query(`ALTER SYSTEM SET synchronous_standby_names = '*'`);
    await admin.query('SELECT pg_reload_conf()');
    const address = await proxyTo(primary.port);
    const replicas = [1, 2, 3].map((at) =>
      newReplica(poolOn(address.port, { application_name: `replica ${at}` }), 'lease', TIMEOUT),
    );
    await Promise.race(replicas.map((replica) => replica.elect()));

    await standby.crash();
    await expect.poll(() => replicas.map(({ leader }) => leader)).toEqual([null, null, null]);
    for (const end = Date.now() + 4 * TIMEOUT; Date.now() < end;) {
      for (const at of [1, 2, 3])
        expect((await backends(admin, `replica ${at}`)).length).toBeLessThanOrEqual(2);
      expect(replicas.map((replica) => replica.metrics().health.ok)).toEqual([false, false, false]);
    }

    await primary.crash();
    await standby.recover();
    await standby.promote();
    address.target = standby.port;
    await expect.poll(() => leadersOf(replicas)).toHaveLength(1);
    expect(replicas.flatMap((replica) => messages(replica, 'RECORD_ROLLED_BACK'))).toEqual([]);
  });
});
