// A static list must not omit the voters that could elect a leader by themselves.
import { join } from 'node:path';
import { type Member, MemoryNetwork, MemoryStore, RaftNode, recoverCluster } from 'raftbeat';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { RaftHost, recoverGroups } from 'raftbeat/host';
import { LmdbStore } from 'raftbeat/lmdb';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { copyFixture } from '../../support/stored-fixtures.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { rejection } from '../../support/transports/http.ts';

type Members = readonly (string | Member)[];

const STATE = { term: 7, voteFor: A, promisedMs: 0 };

let directory: string;

beforeEach(async () => {
  const [folder, remove] = await makeDirectory();
  cleanups.push(remove);
  directory = folder;
  vi.stubEnv('NODE_ENV', undefined);
});

afterEach(() => void vi.unstubAllEnvs());

/** Turns `abc` into the ids `a:1`, `b:1` and `c:1`. */
function list(letters: string): readonly string[] {
  return [...letters].map((letter) => `${letter}:1`);
}

function optionsOf(members: Members) {
  const logger = { info() {}, warn() {}, error() {} };
  return { ip: A, members, transport: new MemoryNetwork().transport(), logger };
}

function nodeKind(fixture: string, Store: typeof FileStore | typeof LmdbStore) {
  const store = () => new Store(join(directory, 'a'));
  return {
    fixture,
    store,
    create: (members: Members, registry = false) =>
      new RaftNode({ ...optionsOf(members), store: store(), registry }),
    async saveState() {
      const opened = store();
      await opened.open(A);
      await opened.save(STATE);
      await opened.close();
    },
    recover: () => recoverCluster(store(), A),
  };
}

const FILE = nodeKind('state', FileStore);

const HOST = {
  fixture: 'groups',
  store: () => new FileGroupStore(directory),
  create: (members: Members) => new RaftHost({ ...optionsOf(members), store: new FileGroupStore(directory) }),
  async saveState() {
    const store = new FileGroupStore(directory);
    await store.open(A);
    await store.save(new Map([['g', STATE]]));
    await store.close();
  },
  recover: () => recoverGroups(new FileGroupStore(directory), A),
};

async function run(elector: RaftNode | RaftHost): Promise<'started'> {
  await elector.start();
  await elector.stop();
  return 'started';
}

describe.each([FILE, nodeKind('lmdb', LmdbStore), HOST])('the store of the kind $fixture', (kind) => {
  /** Starts with each list in turn, beginning with a store that has a state but no voters. */
  async function runWith(...lists: readonly Members[]): Promise<'started'> {
    await kind.saveState();
    for (const members of lists) await run(kind.create(members));
    return 'started';
  }

  test.each([
    ['abc', 'a'],
    ['abc', 'ade'],
    ['abcde', 'ab'],
    ['abcd', 'a'],
  ])('refuses the list %s -> %s, until it is restored', async (former, next) => {
    await runWith(list(former));
    for (const _ of [1, 2]) {
      const { code, message } = await rejection(kind.create(list(next)).start());
      expect(code).toBe('BAD_OPTION');
      expect(message).toMatch(
        /^restore the member list: .*omits .*"c:1".*one id per start.*one voter at a time.*three to two to one/,
      );
      expect(message).not.toContain('recover');
    }
    expect(await run(kind.create(list(former)))).toBe('started');
  });

  test.each(['a abc abcde abc', 'abc abd', 'abc ab a', 'abcd ab'])('allows the lists %s', async (steps) => {
    expect(await runWith(...steps.split(' ').map(list))).toBe('started');
  });

  test('allows two mistyped ids to be corrected, one per start', async () => {
    expect(await runWith(...['a', 'axy', 'aby', 'abc'].map(list))).toBe('started');
  });

  test('counts a voter that became an observer as omitted', async () => {
    const observers = list('bc').map((ip) => ({ ip, observer: true }));
    await expect(runWith(list('abc'), [A, ...observers])).rejects.toThrow('omits "b:1", "c:1"');
  });

  test('ignores observers, the spelling of ids, and the list of a node that does not vote', async () => {
    const observers = list('xyz').map((ip) => ({ ip, observer: true }));
    const lists = [[A, ...observers], [A], list('abc'), list('aBC'), [{ ip: A, observer: true }, 'd:1']];
    expect(await runWith(...lists)).toBe('started');
  });

  test('allows any list in development', async () => {
    vi.stubEnv('NODE_ENV', 'development');
    expect(await runWith(list('abc'), [A])).toBe('started');
  });

  test('keeps the voters in later saves', async () => {
    await runWith(list('abc'));
    await kind.saveState();
    await expect(kind.create([A]).start()).rejects.toThrow('restore the member list');
  });

  test('allows any list after a recovery', async () => {
    await runWith(list('abc'));
    await kind.recover();
    expect(await run(kind.create([A]))).toBe('started');
  });

  test('allows any list while it has no state', async () => {
    await run(kind.create(list('abc')));
    expect(await run(kind.create([A]))).toBe('started');
  });

  test('writes the voters with its first state', async () => {
    const first = kind.create([A, { ip: 'b:1', observer: true }]);
    await first.start();
    await (first instanceof RaftHost ? first.group('g') : first).elect();
    await first.stop();
    const store = kind.store();
    cleanups.push(() => store.close());
    await store.open(A);
    expect(store.internalVoters.ids).toEqual([A]);
  });

  test.each([[A], [[A, 7]]])('refuses to start with the damaged voters %j', async (voters) => {
    await kind.saveState();
    const store = kind.store();
    await store.open(A);
    await store.internalVoters.replace(voters as never);
    await store.close();
    await expect(kind.create([A]).start()).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  });

  test('reads the voters that 1.0.0-rc.14 has stored', async () => {
    copyFixture(`${kind.fixture}/1.0.0-rc.14`, directory);
    await expect(kind.create([A]).start()).rejects.toThrow('the voters "a:1", "b:1", "c:1"');
  });
});

test('a node that gains a registry is checked once, and then stores no voters', async () => {
  await FILE.saveState();
  await run(FILE.create(list('abc')));
  await expect(FILE.create([A], true).start()).rejects.toThrow('restore the member list');
  await run(FILE.create(list('abc'), true));
  expect(await run(FILE.create([A], true))).toBe('started');
});

test('a custom store is never given the voters', async () => {
  const store = new MemoryStore();
  const save = vi.spyOn(store, 'save');
  await using node = new RaftNode({ ip: A, store });
  await node.elect();
  expect(Object.keys(save.mock.lastCall?.[0] ?? {})).toEqual(['term', 'voteFor', 'promisedMs']);
});
