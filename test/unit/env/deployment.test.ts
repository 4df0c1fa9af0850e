import { copyFileSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MemoryNetwork } from 'raftbeat';
import { type EnvOptions, fromEnv } from 'raftbeat/env';
import { FileStore } from 'raftbeat/file';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { thrownBy } from '../../support/core/helpers.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const LAST = /\. For local development, set NODE_ENV=development in the command[^.]*$/;

/** The working directory. */
let release: string;

beforeEach(async () => {
  const [folder, remove] = await makeDirectory();
  cleanups.push(remove);
  release = folder;
  vi.spyOn(process, 'cwd').mockReturnValue(folder);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Leaves a store with term 7, as an earlier run of the node `ip` would. */
async function leaveStore(directory: string, ip: string): Promise<void> {
  const store = new FileStore(join(release, directory, `raft-${ip.replace(':', '_')}`));
  await store.open(ip);
  await store.save({ term: 7, voteFor: ip, promisedMs: 0 });
  await store.close();
}

/** Starts and stops the node `a:1`. Returns its term and warnings, or the message of its refusal. */
async function run(directory: string | undefined, options: EnvOptions = {}) {
  vi.stubEnv('RAFTBEAT_DATA_DIR', directory);
  const transport = new MemoryNetwork().transport();
  const listen = vi.spyOn(transport, 'start');
  const warnings: string[] = [];
  const files = () => readdirSync(release, { recursive: true });
  const before = files();
  try {
    const members = ['a:1', 'b:1', 'c:1'];
    await using raft = fromEnv({ ip: 'a:1', members, transport, stopOnSignals: false, ...options });
    raft.on('warning', ({ code }) => warnings.push(code));
    await raft.start();
    return { term: raft.term, warnings };
  } catch (error) {
    expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringMatching(LAST) });
    expect([files(), listen.mock.calls]).toEqual([before, []]);
    return (error as Error).message;
  }
}

const NEW = { term: 0, warnings: ['EMPTY_STORE'] };
const FOUND = { term: 7, warnings: [] };

describe.each([undefined, 'production', 'staging'])('with NODE_ENV=%s', (name) => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', name));

  test.each([
    [undefined, {}],
    ['', {}],
    ['[]', {}],
    [undefined, { registry: true }],
    [undefined, { ip: 'laptop' }],
  ])('the member list %j is refused (options: %j)', (list, options) => {
    vi.stubEnv('RAFTBEAT_MEMBERS', list);
    expect(() => fromEnv(options)).toThrow(
      /\(1\) RAFTBEAT_MEMBERS is required.*"local".*NODE_ENV=development in the command[^.]*$/,
    );
  });

  test('RAFTBEAT_MEMBERS=local leads without a port or a secret, and keeps the store of a development node', async () => {
    await leaveStore('data', 'local');
    vi.stubEnv('RAFTBEAT_MEMBERS', 'local').stubEnv('RAFTBEAT_DATA_DIR', join(release, 'data'));
    const raft = fromEnv({ stopOnSignals: false });
    cleanups.push(() => raft.stop());
    const warn = vi.fn();
    raft.on('warning', warn);
    expect(await raft.elect()).toMatchObject({ fencingToken: 8 });
    expect([raft.ip, warn.mock.calls]).toEqual(['local', []]);
  });

  test.each([undefined, '', 'data', './data'])(
    'no store is created in the directory %j',
    async (directory) => {
      const message = await run(directory);
      expect(message).toMatch(
        /^RAFTBEAT_DATA_DIR must be an absolute path outside the release folder, such as \/var/,
      );
      expect(message).not.toContain(release);
      expect(message).not.toMatch(/move|pm2/);
    },
  );

  test.each([undefined, 'data'])('a store in the directory %j is refused, and named', async (directory) => {
    const absolute = join(release, directory ?? '.raftbeat');
    await leaveStore(directory ?? '.raftbeat', 'a:1');
    const message = await run(directory);
    expect(message).toMatch(/^RAFTBEAT_DATA_DIR must be an absolute path outside.*never overwrite a store/);
    expect(message).toContain(`There is a store at "${absolute}"`);
    expect(await run(absolute)).toEqual(FOUND);
  });

  test('a store is created in an absolute directory', async () => {
    expect(await run(join(release, 'new', 'data'))).toEqual(NEW);
  });

  test('a changed port is refused', async () => {
    await leaveStore('data', 'a:2');
    await leaveStore('data', 'b:2');
    const message = await run(join(release, 'data'));
    expect(message).toMatch(
      /no store for "a:1", only for ids that are not members: "a:2", "b:2"\. .*restore the old ids/,
    );
    expect(message).not.toContain('move');
  });
});

describe('outside development', () => {
  let data: string;

  beforeEach(() => {
    vi.stubEnv('NODE_ENV', undefined);
    data = join(release, 'data');
  });

  test('a worker that lost its store rejoins beside the stores of other members', async () => {
    await leaveStore('data', 'b:1');
    await leaveStore('data', 'removed:1');
    expect(await run(data, { members: ['a:1', 'B:1', 'c:1'] })).toEqual(NEW);
  });

  test('such a worker needs the absolute path of that directory', async () => {
    await leaveStore('data', 'b:1');
    expect(await run('data')).toMatch(/^RAFTBEAT_DATA_DIR must be an absolute path/);
  });

  test('a joining node shares a directory with members that it does not know yet', async () => {
    await leaveStore('data', 'b:1');
    expect(await run(data, { members: [], registry: true })).toEqual(NEW);
  });

  test("a node finds its store beside another cluster's", async () => {
    await leaveStore('data', 'a:1');
    await leaveStore('data', 'other:1');
    expect(await run(data)).toEqual(FOUND);
  });

  test('copies, unfinished writes and unrelated files do not count as stores', async () => {
    await leaveStore('data', 'other:1');
    copyFileSync(join(data, 'raft-other_1'), join(data, 'raft-other_1.tmp'));
    renameSync(join(data, 'raft-other_1'), join(data, 'raft-other_1.old'));
    writeFileSync(join(data, 'raft-notes'), 'text');
    mkdirSync(join(data, 'raft-damaged'));
    expect(await run(data)).toEqual(NEW);
  });

  test('under pm2, the error says how to apply the new variable', async () => {
    vi.stubEnv('NODE_APP_INSTANCE', '0');
    expect(await run('data')).toContain(
      '"pm2 delete ecosystem.config.cjs && pm2 start ecosystem.config.cjs"',
    );
  });

  test("the caller's own store needs no data directory", async () => {
    expect(await run(undefined, { store: new FileStore(join(release, 'store')) })).toEqual(NEW);
  });

  const LIST = '127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003';

  test.each<[Record<string, string>, readonly RegExp[]]>([
    [
      {},
      [
        /^RAFTBEAT_MEMBERS is required.*RAFTBEAT_ADDRESS/,
        /^RAFTBEAT_SECRET is required unless/,
        /^RAFTBEAT_DATA_DIR/,
      ],
    ],
    [
      { RAFTBEAT_MEMBERS: LIST },
      [/set RAFTBEAT_ADDRESS/, /^RAFTBEAT_SECRET is required,/, /^RAFTBEAT_DATA_DIR/],
    ],
    [
      { RAFTBEAT_MEMBERS: '127.0.0.1:7001', RAFTBEAT_SECRET: 'short' },
      [/^RAFTBEAT_SECRET: expected/, /^RAFTBEAT_DATA_DIR/],
    ],
    [
      { RAFTBEAT_MEMBERS: '127.0.0.1:7001', RAFTBEAT_SECRET: '%RAFTBEAT_SECRET%' },
      [/^RAFTBEAT_SECRET holds/, /^RAFTBEAT_DATA_DIR/],
    ],
    [{ RAFTBEAT_MEMBERS: 'local' }, [/^RAFTBEAT_DATA_DIR/]],
  ])('with only %j, one error names everything that is missing', (variables, problems) => {
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    const parts = thrownBy(() => fromEnv()).message.split(/\(\d\) /);
    expect(parts.slice(-problems.length)).toEqual(problems.map((problem) => expect.stringMatching(problem)));
    expect(parts).toHaveLength(problems.length === 1 ? 1 : problems.length + 1);
  });

  test('an invalid variable alone gets no advice about development, where it is invalid too', () => {
    vi.stubEnv('RAFTBEAT_MEMBERS', '127.0.0.1:7001')
      .stubEnv('RAFTBEAT_SECRET', 'short')
      .stubEnv('RAFTBEAT_DATA_DIR', data);
    expect(() => fromEnv()).toThrow(/^RAFTBEAT_SECRET: expected a secret of at least 16 characters$/);
  });

  test('a path that cannot be read is reported as a failure of the store', async () => {
    writeFileSync(data, 'a file');
    vi.stubEnv('RAFTBEAT_MEMBERS', 'local').stubEnv('RAFTBEAT_DATA_DIR', data);
    await expect(fromEnv({ stopOnSignals: false }).start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });
});

describe.each(['development', 'test'])('with NODE_ENV=%s', (name) => {
  test("a store is created in the default directory, even beside a non-member's", async () => {
    vi.stubEnv('NODE_ENV', name);
    await leaveStore('.raftbeat', 'local');
    expect(await run(undefined)).toEqual(NEW);
  });
});
