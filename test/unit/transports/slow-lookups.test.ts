// While the service's own lookups occupy libuv, a peer's name is resolved by a direct query.
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { addressesOf } from '../../../src/transports/shared/dns.ts';
import { cleanups } from '../../support/cleanups.ts';
import { gate, outcome, settle } from '../../support/promises.ts';

const machine = vi.hoisted(() => ({
  files: {} as Record<string, string>,
  /** By name and type: an address, an error code, or a promise of either. */
  records: {} as Record<string, Record<string, string | Promise<string>>>,
  queries: [] as string[],
  lookup: Promise.resolve<unknown>([]),
}));

vi.mock('node:fs/promises', () => ({
  readFile: async (path: string) => machine.files[path] ?? Promise.reject(new Error(`cannot read ${path}`)),
}));
vi.mock('node:timers/promises', () => ({
  setTimeout: (_ms: number, value: null) => settle().then(() => value),
}));
vi.mock('node:dns/promises', () => {
  async function query(type: string, name: string) {
    machine.queries.push(`${type} ${name}`);
    const record = await (machine.records[name] ? (machine.records[name][type] ?? 'ENODATA') : 'ENOTFOUND');
    if (record.startsWith('E')) throw Object.assign(new Error(record), { code: record });
    return [record];
  }
  class Resolver {
    resolve4 = (name: string) => query('A', name);
    resolve6 = (name: string) => query('AAAA', name);
  }
  return { Resolver, lookup: () => machine.lookup };
});

const NAME = 'billing-0.billing';
const [FIRST, SECOND, THIRD] = [`${NAME}.first`, `${NAME}.second`, `${NAME}.third`];
const FROM_SYSTEM = [{ address: '127.0.0.9', family: 4 }];
const IPV4 = { address: '127.0.0.2', family: 4 };
const IPV6 = { address: '::1', family: 6 };

let system: ReturnType<typeof gate>;
beforeEach(() => {
  system = gate();
  machine.lookup = system.shut.then(() => FROM_SYSTEM);
  vi.stubEnv('LOCALDOMAIN', undefined);
  machine.queries = [];
  machine.records = { [SECOND]: { A: IPV4.address }, [THIRD]: { A: '127.0.0.3' } };
  machine.files = {
    '/etc/resolv.conf': 'search first second third\noptions ndots:5\n',
    '/etc/hosts': '127.0.0.1 localhost\n',
  };
  cleanups.push(() => {
    vi.unstubAllEnvs();
    system.open();
    return settle();
  });
});

/** Resolves after the slow lookup's timer, and after every answer that is not late. */
const late = (address: string) =>
  settle()
    .then(settle)
    .then(() => address);

const queriesFor = (...names: string[]) => names.flatMap((name) => [`A ${name}`, `AAAA ${name}`]);

/** Checks that only the system resolver answers, after direct queries for the names `asked`. */
async function expectToWaitForSystem(name: string, asked: string[]) {
  const found = addressesOf(name);
  await settle();
  expect(await outcome(found)).toBe('pending');
  system.open();
  expect(await found).toEqual(FROM_SYSTEM);
  expect(machine.queries).toEqual(queriesFor(...asked));
}

describe('The direct query', () => {
  test.each([1, 5])('tries the name as given, and then each search domain, with ndots:%i', async (ndots) => {
    machine.files['/etc/resolv.conf'] = `search first second third\noptions ndots:${ndots}\n`;
    expect(await addressesOf(NAME)).toEqual([IPV4]);
    expect(machine.queries).toEqual(queriesFor(NAME, FIRST, SECOND));
  });

  test('is not sent if the system resolver is quick', async () => {
    system.open();
    expect(await addressesOf(NAME)).toEqual(FROM_SYSTEM);
    await settle();
    expect(machine.queries).toEqual([]);
  });

  test('takes the first answer for the name as given, and does not search', async () => {
    machine.records[NAME] = { A: '127.0.0.4', AAAA: new Promise(() => {}) };
    expect(await addressesOf(NAME)).toEqual([{ address: '127.0.0.4', family: 4 }]);
    expect(machine.queries).toEqual(queriesFor(NAME));
  });

  test('passes over names that exist without an address', async () => {
    Object.assign(machine.records, { [NAME]: {}, [FIRST]: {} });
    expect(await addressesOf(NAME)).toEqual([IPV4]);
  });

  test("prefers a search domain's late IPv6 address to a later domain's IPv4 address", async () => {
    machine.records[FIRST] = { AAAA: late(IPV6.address) };
    expect(await addressesOf(NAME)).toEqual([IPV6]);
    expect(machine.queries).toEqual(queriesFor(NAME, FIRST));
  });

  test('returns both families from a search domain, because the peer may listen on either', async () => {
    machine.records[SECOND] = { A: late(IPV4.address), AAAA: IPV6.address };
    expect(await addressesOf(NAME)).toEqual([IPV4, IPV6]);
  });

  test.each([
    { A: 'ETIMEOUT', AAAA: IPV6.address },
    { A: IPV4.address, AAAA: 'ETIMEOUT' },
  ])("does not let a search domain's partial answer %j displace the system resolver's", async (records) => {
    machine.records[FIRST] = records;
    await expectToWaitForSystem(NAME, [NAME, FIRST]);
  });

  describe.each(['A', 'AAAA'])('stops if a query of type %s fails', (type) => {
    test.each(['ETIMEOUT', 'ESERVFAIL', 'EREFUSED'])('with %s for the name as given', async (code) => {
      machine.records[NAME] = { [type]: code };
      await expectToWaitForSystem(NAME, [NAME]);
    });

    test.each(['ETIMEOUT', 'ESERVFAIL', 'EREFUSED'])('with %s in a search domain', async (code) => {
      machine.records[FIRST] = { [type]: code };
      await expectToWaitForSystem(NAME, [NAME, FIRST]);
    });
  });

  test('asks once for each name if none exists', async () => {
    machine.records = {};
    await expectToWaitForSystem(NAME, [NAME, FIRST, SECOND, THIRD]);
  });

  test('leaves the error to the system resolver', async () => {
    const error = new Error('getaddrinfo EAI_AGAIN');
    machine.records = {};
    machine.lookup = system.shut.then(() => Promise.reject(error));
    const found = addressesOf(NAME);
    await settle();
    system.open();
    await expect(found).rejects.toBe(error);
  });

  test("ends the search when the system resolver fails, and does not delay that resolver's error", async () => {
    const [error, answer] = [new Error('getaddrinfo ENOTFOUND'), gate()];
    machine.records[FIRST] = { A: answer.shut.then(() => 'ENODATA') };
    machine.lookup = system.shut.then(() => Promise.reject(error));
    const found = addressesOf(NAME);
    await settle();
    system.open();
    expect(await outcome(found)).toBe('rejected');
    answer.open();
    await settle();
    expect(machine.queries).toEqual(queriesFor(NAME, FIRST));
  });

  test('is shared until the system resolver has answered', async () => {
    const found = [...(await Promise.all([addressesOf(NAME), addressesOf(NAME)])), await addressesOf(NAME)];
    expect(found).toEqual([[IPV4], [IPV4], [IPV4]]);
    expect(machine.queries).toEqual(queriesFor(NAME, FIRST, SECOND));
  });
});

describe('The search domains are skipped', () => {
  test('for a name with a trailing dot', () => expectToWaitForSystem(`${NAME}.`, [`${NAME}.`]));

  test.each([
    `127.0.0.9 ${NAME}\n`,
    `127.0.0.1 localhost\r\n  127.0.0.9\tbilling-0\t${NAME}\r\n`,
    `# peers\n127.0.0.9 Billing-0.Billing# pinned`,
  ])('for a name in the hosts file %j', async (hosts) => {
    machine.files['/etc/hosts'] = hosts;
    await expectToWaitForSystem(NAME, [NAME]);
  });

  test('for a name that the hosts file lists in lower case', async () => {
    machine.files['/etc/hosts'] = `127.0.0.9 ${NAME}\n`;
    await expectToWaitForSystem('Billing-0.Billing', ['Billing-0.Billing']);
  });

  test('if LOCALDOMAIN replaces them', async () => {
    vi.stubEnv('LOCALDOMAIN', 'third');
    await expectToWaitForSystem(NAME, [NAME]);
  });

  test.each(['/etc/hosts', '/etc/resolv.conf'])('if %s cannot be read', async (path) => {
    delete machine.files[path];
    await expectToWaitForSystem(NAME, [NAME]);
  });
});

test.each([`# 127.0.0.9 ${NAME}\n`, `127.0.0.9 other # was ${NAME}`, `127.0.0.9 ${SECOND} old-${NAME}\n`])(
  'the hosts file %j does not prevent the search',
  async (hosts) => {
    machine.files['/etc/hosts'] = hosts;
    expect(await addressesOf(NAME)).toEqual([IPV4]);
  },
);

test("an earlier lookup's addresses do not hide a DNS outage", async () => {
  expect(await addressesOf(NAME)).toEqual([IPV4]);
  system.open();
  await settle();
  const error = new Error('getaddrinfo EAI_AGAIN');
  machine.records = { [NAME]: { A: 'ETIMEOUT', AAAA: 'ETIMEOUT' } };
  machine.lookup = Promise.reject(error);
  await expect(addressesOf(NAME)).rejects.toBe(error);
});
