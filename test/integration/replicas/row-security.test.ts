import { beforeEach, describe, expect, test } from 'vitest';
import { hasPostgres } from '../../support/servers/postgres.ts';
import { newReplica, poolOn, sharedServer } from './support.ts';

describe.skipIf(!(await hasPostgres()))('under row level security', () => {
  const server = sharedServer();
  const GRANT = 'GRANT ALL ON raftbeat_records TO PUBLIC';
  const admin = (sql: string) => poolOn(server.port).query(sql);
  const replicaOfApp = () =>
    newReplica(poolOn(server.port, { user: 'app', password: 'right' }), 'lease', 2_000);

  beforeEach(() =>
    admin(`CREATE TABLE raftbeat_records (name text PRIMARY KEY, value text NOT NULL);
      ALTER TABLE raftbeat_records ENABLE ROW LEVEL SECURITY`),
  );

  test.each([
    ['the role has its privileges', GRANT],
    ['the role lacks its privileges too', ''],
    ['it is forced on the owner', 'ALTER TABLE raftbeat_records OWNER TO app, FORCE ROW LEVEL SECURITY'],
  ])('the advised SQL lets a replica lead if %s, and can be run twice', async (_name, sql) => {
    await admin(sql);
    const replica = replicaOfApp();
    const { code, message } = await replica.start().catch((error) => error);
    expect(code).toBe('STORE_FAILED');
    const advice = message.split('Run this as an administrator: ')[1].replaceAll('<role>', 'app');
    for (const _ of [1, 2]) await admin(advice);
    await replica.start();
    await replica.elect();

    const asOther = await admin(`${GRANT}; SET LOCAL ROLE owner; TABLE raftbeat_records`);
    expect([asOther].flat().at(-1)?.rows).toEqual([]);
  });

  test.each([
    'CREATE POLICY allow ON raftbeat_records USING (true); CREATE POLICY deny ON raftbeat_records AS RESTRICTIVE USING (false)',
    'ALTER ROLE app SET row_security = off',
  ])('no SQL is advised after `%s`, because another policy would not help', async (sql) => {
    await admin(`${GRANT}; ${sql}`);
    await expect(replicaOfApp().start()).rejects.toThrow(
      /restrictive policies and the `row_security` setting$/,
    );
  });
});
