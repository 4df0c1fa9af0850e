import { describe, expect, test, vi } from 'vitest';
import { byAddress, bySrv, type DnsOptions } from '../../../src/discovery/find.ts';

vi.mock('node:fs/promises', () => ({ readFile: async () => 'search first broken later\noptions ndots:2\n' }));

describe.each([
  ['byAddress', (name: string, options: DnsOptions) => byAddress(name, 7001, options)],
  ['bySrv', bySrv],
])('if a search domain fails, %s', (_, by) => {
  /** Looks up `name`. `answers` maps a full name to an error code, or to its number of records. */
  function lookUp(name: string, answers: Record<string, string | number>) {
    const asked: string[] = [];
    const answer = async <T>(full: string, record: T): Promise<T[]> => {
      const code = answers[full] ?? 'ENOTFOUND';
      if (typeof code === 'number') return Array(code).fill(record);
      throw Object.assign(new Error(`${code} ${full}`), { code });
    };
    const ask = <T>(full: string, record: T): Promise<T[]> => {
      asked.push(full);
      return answer(full, record);
    };
    const resolver = {
      resolve4: (full: string) => ask(full, '127.0.0.9'),
      resolve6: (full: string) => answer(full, '').then(() => []),
      resolveSrv: (full: string) => ask(full, { name: 'a', port: 7001, priority: 0, weight: 0 }),
    };
    const find = by(name, { resolver });
    return { find, found: find(), asked };
  }

  test.each(['ESERVFAIL', 'EREFUSED', 'ETIMEOUT'])('tries only the name as given after %s', async (code) => {
    const { found, asked } = lookUp('a.b', { 'a.b.broken': code, 'a.b.later': 2, 'a.b': 1 });
    expect(await found).toHaveLength(1);
    expect(asked).toEqual(['a.b.first', 'a.b.broken', 'a.b']);
  });

  test.each(['ENOTFOUND', 'EREFUSED', 0])(
    'reports that failure if the name itself yields %s',
    async (own) => {
      const { found } = lookUp('a.b', { 'a.b.broken': 'ESERVFAIL', 'a.b.later': 2, 'a.b': own });
      await expect(found).rejects.toThrow('ESERVFAIL a.b.broken');
    },
  );

  test('is unaffected if the name has a trailing dot', async () => {
    const { found, asked } = lookUp('a.', { 'a.first': 'ESERVFAIL', 'a.': 1 });
    expect(await found).toHaveLength(1);
    expect(asked).toEqual(['a.']);
  });

  test('does not replace the peers from a search domain with those of the name as given', async () => {
    const answers: Record<string, string | number> = { 'a.b.broken': 3, 'a.b': 1 };
    const { find, found } = lookUp('a.b', answers);
    expect(await found).toHaveLength(3);
    answers['a.b.broken'] = 'ESERVFAIL';
    await expect(find()).rejects.toThrow('ESERVFAIL');
    answers['a.b.broken'] = 3;
    expect(await find()).toHaveLength(3);
  });

  test('tries the name as given again once the peers have moved there', async () => {
    const answers: Record<string, string | number> = { 'a.b.broken': 3, 'a.b': 1 };
    const { find, found } = lookUp('a.b', answers);
    await found;
    for (const code of ['ENOTFOUND', 'ESERVFAIL']) {
      answers['a.b.broken'] = code;
      expect(await find()).toHaveLength(1);
    }
  });

  test('does not repeat a name that it tried first', async () => {
    const { found, asked } = lookUp('a.b.c', { 'a.b.c.broken': 'ESERVFAIL' });
    await expect(found).rejects.toThrow('ESERVFAIL');
    expect(asked).toEqual(['a.b.c', 'a.b.c.first', 'a.b.c.broken']);
  });
});

describe('byAddress, if only one record type fails,', () => {
  const fail = (code: string): Promise<never> => Promise.reject(Object.assign(new Error(code), { code }));

  test('still tolerates that type after it has tried the name as given', async () => {
    let isDown = true;
    const resolve6 = (full: string) => fail(full === 'a.first' ? 'ESERVFAIL' : 'ENOTFOUND');
    const resolve4 = async (full: string) => (isDown || full === 'a' ? resolve6(full) : ['127.0.0.9']);
    const find = byAddress('a', 7001, { resolver: { resolve4, resolve6, resolveSrv: fail } });
    await expect(find()).rejects.toThrow('ESERVFAIL');
    isDown = false;
    expect(await find()).toEqual(['127.0.0.9:7001']);
  });

  test('returns no partial list for a name that has answered both types', async () => {
    let code = 'ENOTFOUND';
    const resolve6 = async (full: string) => (full === 'a' ? ['::9'] : fail(code));
    const resolve4 = async (full: string) =>
      full === 'a' && code === 'ENOTFOUND' ? ['127.0.0.9'] : fail(code);
    const find = byAddress('a', 7001, { resolver: { resolve4, resolve6, resolveSrv: fail } });
    expect(await find()).toHaveLength(2);
    code = 'ETIMEOUT';
    await expect(find()).rejects.toThrow(code);
  });

  test.each([
    ['resolve4', 'a.first', '[::1]:7001'],
    ['resolve4', 'a', '[::1]:7001'],
    ['resolve6', 'a', '127.0.0.9:7001'],
  ])('tolerates that %s has never answered for %s', async (ignored, known, address) => {
    const answer = (at: string) => async (full: string) => (full === known ? [at] : fail('ESERVFAIL'));
    const working = { resolve4: answer('127.0.0.9'), resolve6: answer('::1'), resolveSrv: fail };
    const resolver = { ...working, [ignored]: () => fail('ETIMEOUT') };
    expect(await byAddress('a', 7001, { resolver })()).toEqual([address]);
  });

  test('reports an unknown name as such if the A queries time out', async () => {
    const resolver = {
      resolve4: () => fail('ETIMEOUT'),
      resolve6: () => fail('ENOTFOUND'),
      resolveSrv: fail,
    };
    await expect(byAddress('a', 7001, { resolver })()).rejects.toMatchObject({ code: 'ENOTFOUND' });
  });

  test('finds IPv6 peers in a later domain if every A query gets SERVFAIL', async () => {
    const resolve6 = async (full: string) => (full === 'a.later' ? ['::9'] : fail('ENOTFOUND'));
    const resolver = { resolve4: () => fail('ESERVFAIL'), resolve6, resolveSrv: fail };
    const find = byAddress('a', 7001, { resolver });
    expect([await find(), await find()]).toEqual([['[::9]:7001'], ['[::9]:7001']]);
  });

  test('takes the A records of the name as given after SERVFAIL for that type', async () => {
    const resolve4 = async (full: string) => (full === 'a' ? ['127.0.0.9'] : fail('ESERVFAIL'));
    const resolver = { resolve4, resolve6: () => fail('ENODATA'), resolveSrv: fail };
    const find = byAddress('a', 7001, { resolver });
    expect([await find(), await find()]).toEqual([['127.0.0.9:7001'], ['127.0.0.9:7001']]);
  });

  test('takes no A records from a later domain after SERVFAIL for that type', async () => {
    const resolve4 = async (full: string) => (full === 'a.later' ? ['127.0.0.9'] : fail('ESERVFAIL'));
    const resolver = { resolve4, resolve6: () => fail('ENODATA'), resolveSrv: fail };
    await expect(byAddress('a', 7001, { resolver })()).rejects.toThrow('ESERVFAIL');
  });
});
