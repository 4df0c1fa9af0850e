import { inPostgres, type PostgresPool, type SharedRecord } from 'raftbeat/replicas';
import { expectTypeOf, test } from 'vitest';

declare const pool: PostgresPool;

test('inPostgres requires a schema', () => {
  expectTypeOf(inPostgres(pool, 'billing', { schema: 'public' })).toEqualTypeOf<SharedRecord>();
  // @ts-expect-error The options are missing.
  inPostgres(pool, 'billing');
  // @ts-expect-error The variable may be unset.
  inPostgres(pool, 'billing', { schema: process.env['SCHEMA'] });
});
