import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { byAddress, byFile, Discovery, type Find, type FoundPeer } from 'raftbeat/discovery';
import { afterEach, expect, test } from 'vitest';
import { cleanups, rejection } from '../../support/transports/http.ts';

/**
 * A `Discovery` whose lookups return `peers`, or throw `peers` if it is an error. This class also records the
 * emitted events.
 */
class FakeSource {
  peers: readonly (string | FoundPeer)[] | Error;
  readonly discovery: Discovery;
  readonly errors: string[] = [];
  readonly found: (readonly string[])[] = [];

  constructor(peers: FakeSource['peers']) {
    this.peers = peers;
    const find: Find = async () => {
      if (this.peers instanceof Error) throw this.peers;
      return this.peers;
    };
    this.discovery = new Discovery({ find, refreshMs: 10 });
    this.discovery.on('error', ({ code }) => this.errors.push(code));
    this.discovery.on('found', (found) => this.found.push(found.map(({ address }) => address)));
    cleanups.push(() => this.discovery.close());
  }

  /** Waits for a lookup that started after this call, and returns the ids of the known peers. */
  async lookUp(): Promise<readonly string[]> {
    await this.discovery.nextLook();
    return (await this.discovery.nextLook()).map(({ ip }) => ip);
  }
}

test('when a lookup returns a peer as a plain string, Discovery uses the string as both node id and address', async () => {
  const source = new FakeSource(['b:1', { ip: 'a', address: '10.0.0.1:7001' }]);
  expect(await source.lookUp()).toEqual(['a', 'b:1']);
  expect(source.discovery.address('a')).toBe('10.0.0.1:7001');
  expect(source.discovery.address('b:1')).toBe('b:1');
  expect(source.discovery.address('c')).toBe('');
});

test('Discovery emits the `found` event only when the lookup result changes', async () => {
  const source = new FakeSource(['a:1']);
  await source.lookUp();
  source.peers = [{ ip: 'a:1', address: 'a:2' }];
  await source.lookUp();
  expect(source.found).toEqual([['a:1'], ['a:2']]);
});

test.each([
  ['fails', new Error('no answer'), ['UNREACHABLE']],
  ['is empty', [], []],
  ['returns a duplicate id', ['a:1', 'a:1'], ['UNREACHABLE']],
  ['returns an invalid id', ['a 1'], ['UNREACHABLE']],
  ['returns an invalid address', [{ ip: 'a', address: '' }], ['UNREACHABLE']],
])('Discovery keeps the previous result after a lookup that %s', async (_, then, errors) => {
  const source = new FakeSource(['a:1', 'b:1']);
  await source.lookUp();
  source.peers = then;
  expect(await source.lookUp()).toEqual(['a:1', 'b:1']);
  expect([...new Set(source.errors)]).toEqual(errors);
});

test('Discovery.members(n) waits until a lookup finds exactly n peers', async () => {
  const source = new FakeSource(['a:1', 'b:1', 'c:1', 'd:1']);
  const members = source.discovery.members(3);
  await source.lookUp();
  source.peers = ['a:1', 'b:1'];
  await source.lookUp();
  source.peers = ['c:1', 'b:1', 'a:1'];
  expect(await members).toEqual(['a:1', 'b:1', 'c:1']);
  expect(await source.discovery.members(3)).toEqual(['a:1', 'b:1', 'c:1']);
});

test('a pending Discovery.members() call rejects when the signal is aborted or close() is called', async () => {
  const source = new FakeSource(['a:1']);
  const aborter = new AbortController();
  const aborted = rejection(source.discovery.members(3, { signal: aborter.signal }));
  aborter.abort();
  expect((await aborted).code).toBe('ABORTED');
  const waiting = rejection(source.discovery.members(3));
  source.discovery.close();
  source.discovery.close();
  expect((await waiting).code).toBe('NOT_RUNNING');
  expect((await rejection(source.discovery.nextLook())).code).toBe('NOT_RUNNING');
});

test('Discovery ignores a lookup result that arrives after close()', async () => {
  let found = (_: readonly string[]): void => {};
  const discovery = new Discovery({
    find: () =>
      new Promise((resolve) => {
        found = resolve;
      }),
  });
  discovery.close();
  found(['a:1']);
  await new Promise(setImmediate);
  expect(discovery.peers).toEqual([]);
});

test.each([
  [{ find: 7 }],
  [{ find: async () => [], refreshMs: 9 }],
  [{ find: async () => [], refreshMs: 10.5 }],
])('Discovery rejects invalid options: %j', (options) => {
  expect(() => new Discovery(options as never)).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
});

const directories: string[] = [];
afterEach(() => {
  for (const each of directories.splice(0)) rmSync(each, { recursive: true });
});

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  directories.push(directory);
  return directory;
}

/**
 * Returns a discovery that refreshes only once an hour, so that any earlier lookup must come from a change
 * notification.
 */
function withHourlyRefresh(find: Find): Discovery {
  const discovery = new Discovery({ find, refreshMs: 3_600_000 });
  cleanups.push(() => discovery.close());
  return discovery;
}

/** On macOS, `fs.watch` starts late and misses earlier changes, so this rewrites the file until an event arrives. */
async function watching(path: string, rewrite: () => void): Promise<Discovery> {
  const find = byFile(path);
  let isWatching = false;
  const watch = (changed: () => void) =>
    find.watch!(() => {
      isWatching = true;
      changed();
    });
  const discovery = withHourlyRefresh(Object.assign(() => find(), { watch }));
  expect(await discovery.members(1)).toEqual(['a:1']);
  await expect.poll(() => isWatching || rewrite()).toBe(true);
  return discovery;
}

test('discovery with byFile() rereads the peer file as soon as the file is modified or replaced', async () => {
  const path = join(newDirectory(), 'peers.json');
  writeFileSync(path, '["a:1"]');
  const discovery = await watching(path, () => writeFileSync(path, '["a:1"]'));
  writeFileSync(path, '["a:1", "b:1"]');
  expect(await discovery.members(2)).toEqual(['a:1', 'b:1']);
  writeFileSync(`${path}.new`, '["a:1", "b:1", "c:1"]');
  renameSync(`${path}.new`, path);
  expect(await discovery.members(3)).toEqual(['a:1', 'b:1', 'c:1']);
});

// On Windows, creating a symbolic link needs a privilege, and a rename cannot replace a link to a directory.
test.skipIf(process.platform === 'win32')(
  'discovery with byFile() rereads the peer file as soon as Kubernetes updates the mounted volume',
  async () => {
    const directory = newDirectory();
    let count = 0;
    const put = (text: string): void => {
      const version = `..${++count}`;
      mkdirSync(join(directory, version));
      writeFileSync(join(directory, version, 'peers.json'), text);
      symlinkSync(version, join(directory, '..new'));
      renameSync(join(directory, '..new'), join(directory, '..data'));
    };
    put('["a:1"]');
    symlinkSync('..data/peers.json', join(directory, 'peers.json'));
    const discovery = await watching(join(directory, 'peers.json'), () => put('["a:1"]'));
    put('["a:1", "b:1"]');
    expect(await discovery.members(2)).toEqual(['a:1', 'b:1']);
  },
);

test('when the peer source changes during a lookup, Discovery repeats the lookup', async () => {
  let lookups = 0;
  let changed = (): void => {};
  let isWatched = true;
  const find = async (): Promise<readonly string[]> => {
    if (++lookups === 1) changed();
    return Array.from({ length: lookups }, (_, at) => `${at}:1`);
  };
  const watch = (onChange: () => void): (() => void) => {
    changed = onChange;
    return () => {
      isWatched = false;
    };
  };
  const discovery = withHourlyRefresh(Object.assign(find, { watch }));
  expect(await discovery.members(2)).toEqual(['0:1', '1:1']);
  discovery.close();
  expect(isWatched).toBe(false);
});

test('byFile() rereads the peer file on every lookup', async () => {
  const path = join(newDirectory(), 'peers.json');
  writeFileSync(path, '["a:1"]');
  const discovery = new Discovery({ find: byFile(path), refreshMs: 10 });
  cleanups.push(() => discovery.close());
  expect(await discovery.members(1)).toEqual(['a:1']);
  writeFileSync(path, '{"a:1": 1}');
  await discovery.nextLook();
  await discovery.nextLook();
  expect(discovery.address('a:1')).toBe('a:1');
  writeFileSync(path, '["a:1", { "ip": "b", "address": "c:1" }]');
  expect(await discovery.members(2)).toEqual(['a:1', 'b']);
  expect(discovery.address('b')).toBe('c:1');
});

test("Discovery notices when a peer's `observer` flag changes", async () => {
  const source = new FakeSource([{ ip: 'a', address: 'a:1' }]);
  await source.lookUp();
  source.peers = [{ ip: 'a', address: 'a:1', observer: true }];
  await source.lookUp();
  expect(source.discovery.peers).toEqual([{ ip: 'a', address: 'a:1', observer: true }]);
});

test('byFile() ignores a byte order mark in the peer file', async () => {
  const path = join(newDirectory(), 'peers.json');
  writeFileSync(path, '\uFEFF["a:1"]');
  expect(await byFile(path)()).toMatchObject([{ ip: 'a:1' }]);
});

test.each([
  ['["a:1",\n "b:1",\n]', null, ''],
  ['["a:1",\n', null, ''],
  ['[\n a:1,\n "b:1"\n]', null, ''],
  ['[\n "a:1"\n "b:1",\n "c:1"\n]', 3, ''],
  ['[\n { "address": "a:1" },\n "b:1"\n]', null, 'entry 1: '],
  ['[{ "ip": "a", "address": "b" },\n { "ip": "b" }\n]', null, 'entry 2: '],
  ['{}', 1, 'array of peers'],
  ['["a:1",\n {"ip": "b", "address": "b:1", "observer": "true"}]', 2, 'expected true or false, got "true"'],
])(
  'when the peer file is invalid, byFile() reports the path, and the line if it is known (file contents: %j)',
  async (text, line, what) => {
    const path = join(newDirectory(), 'peers.json');
    writeFileSync(path, text);
    const { message } = await rejection(byFile(path)());
    expect(message).toContain(line === null ? `${path}: ` : `${path}:${line}: `);
    expect(message).toContain(what);
  },
);

test.each([0, 99_999, Number.NaN, '7001' as never])('byAddress rejects the port %j', (port) => {
  expect(() => byAddress('billing.local', port)).toThrow('port: expected an integer from 1 to 65535');
});
