import { inMysql, type MysqlOptions } from 'raftbeat/mysql';
import type { SharedRecord } from 'raftbeat/replicas';
import { describe, expectTypeOf, test } from 'vitest';

const url = 'mysql://127.0.0.1/app';

describe('inMysql', () => {
  test('can be wrapped in a function of the same type', () => {
    const spread: typeof inMysql = (...args) => inMysql(...args);
    const named: typeof inMysql = (to, name, options?: MysqlOptions) => inMysql(to, name, options);
    expectTypeOf([spread(url, 'billing'), named(url, 'billing', {})]).toEqualTypeOf<SharedRecord[]>();
  });

  test('can be a callback that receives further arguments', () => {
    expectTypeOf(['billing', 'mail'].map(inMysql.bind(null, url))).toEqualTypeOf<SharedRecord[]>();
    expectTypeOf(inMysql).toExtend<(to: string, name: string, isNew: boolean) => unknown>();
    expectTypeOf<Parameters<typeof inMysql>>().toExtend<[unknown, string]>();
  });

  test('has callable signatures as its last two, which helper types extract', () => {
    type LastTwo<F> = F extends { (...args: infer A): unknown; (...args: infer B): unknown } ? A | B : never;
    expectTypeOf<[string, string, MysqlOptions]>().toExtend<LastTwo<typeof inMysql>>();
  });

  test('reports a wrong option on the line of that option', () => {
    inMysql(url, 'billing', {
      // @ts-expect-error The value must be a number.
      connectionLifetimeMs: '60s',
    });
  });

  test('rejects a misspelled option', () => {
    expectTypeOf(inMysql(url, 'billing', { connectionLifetimeMs: 60_000 })).toEqualTypeOf<SharedRecord>();
    // @ts-expect-error The option is connectionLifetimeMs.
    inMysql(url, 'billing', { lifetime: 60_000 });
  });
});
