// Checks that raftbeat can share a database with the application, as docs/postgres.md describes.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { hasPostgres } from '../../support/servers/postgres.ts';
import { call, dedicated, pooled, poolOn, schemas, sharedServer } from './support.ts';

describe.skipIf(!(await hasPostgres()))("in the application's database,", () => {
  const server = sharedServer();

  test('a borrowed connection returns to the pool with the same settings, and outside a transaction', async () => {
    const pool = poolOn(server.port, { max: 1 });
    await pool.query("SET statement_timeout = '1h'; SET lock_timeout = '2h'; SET synchronous_commit = off");
    const session = async () => {
      const { rows } = await pool.query(`SELECT pg_backend_pid(), json_object_agg(name, setting),
        transaction_timestamp() = statement_timestamp() AS idle FROM pg_settings`);
      return rows;
    };
    const before = await session();
    const record = pooled(pool, 'state');
    await record.swap(null, 'a', call());
    await record.swap('a', 'b', call());
    expect([await record.read(call()), await session()]).toEqual(['b', before]);
  });

  test("the manual's SQL is all that a role needs, even with row level security", async () => {
    const manual = readFileSync(new URL('../../../src/docs/postgres.md', import.meta.url), 'utf8');
    const [, sql] = /```sql\n(.*?)```/s.exec(manual)!;
    await poolOn(server.port).query(`REVOKE CREATE ON SCHEMA public FROM PUBLIC; ${sql}
      ALTER TABLE raftbeat_records ENABLE ROW LEVEL SECURITY`);
    const pool = poolOn(server.port, { user: 'app', password: 'right' });
    for (const record of [dedicated(pool, 'lease'), pooled(pool, 'state')]) {
      const swaps = [await record.swap(null, 'a', call()), await record.swap('a', 'b', call())];
      expect([swaps, await record.read(call())]).toEqual([[true, true], 'b']);
    }
  });

  test('a missing schema is reported, and is neither created nor replaced by the search path', async () => {
    const pool = poolOn(server.port);
    const read = dedicated(pool, 'lease', { schema: 'missing' }).read(call());
    await expect(read).rejects.toMatchObject({ code: 'STORE_FAILED' });
    expect(await schemas(pool)).toEqual([]);
  });
});
