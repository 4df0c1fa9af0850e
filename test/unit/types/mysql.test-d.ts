import { inMysql, type MysqlOptions } from 'raftbeat/mysql';
import type { SharedRecord } from 'raftbeat/replicas';
import { describe, expectTypeOf, test } from 'vitest';

const url = 'mysql://127.0.0.1/app';

describe('inMysql', () => {
  test('has one signature, so a wrapper infers its options', () => {
    expectTypeOf(inMysql).parameter(2).toEqualTypeOf<MysqlOptions | undefined>();
    const wrap: typeof inMysql = (...args) => inMysql(...args);
    expectTypeOf(wrap(url, 'billing')).toEqualTypeOf<SharedRecord>();
  });

  test('rejects a misspelled option', () => {
    expectTypeOf(inMysql(url, 'billing', { connectionLifetimeMs: 60_000 })).toEqualTypeOf<SharedRecord>();
    // @ts-expect-error The option is connectionLifetimeMs.
    inMysql(url, 'billing', { lifetime: 60_000 });
  });
});
