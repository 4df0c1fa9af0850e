import { resolve } from 'node:path';
import { FileGroupStore, FileStore } from 'raftbeat/file';
import { LmdbStore } from 'raftbeat/lmdb';
import { NacosDatumFiles } from 'raftbeat/nacos';
import { expect, test, vi } from 'vitest';
import { escapeColons } from '../../../src/stores/paths.ts';

test.each([
  ['C:\\data\\raft', 'C:\\data\\raft'],
  ['C:\\data\\[::1]:7001\\raft', 'C:\\data\\[%3A%3A1]%3A7001\\raft'],
  ['\\\\?\\C:\\data\\a:1', '\\\\?\\C:\\data\\a%3A1'],
  ['\\\\server\\share\\a:1', '\\\\server\\share\\a%3A1'],
])('escapeColons() turns the Windows path %s into %s', (path, escaped) => {
  expect(escapeColons(path)).toBe(escaped);
});

test.each([
  ['win32', '127.0.0.1%3A7001'],
  ['linux', '127.0.0.1:7001'],
  ['darwin', '127.0.0.1:7001'],
] as const)(
  'colons in a store path are escaped only on Windows (platform: %s, file name: %s)',
  (platform, name) => {
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
    const path = './data/127.0.0.1:7001';
    for (const Store of [FileStore, LmdbStore, NacosDatumFiles])
      expect(new Store(path).path).toBe(resolve('data', name));
    expect(new FileGroupStore(path).path).toBe(resolve('data', name, 'groups'));
  },
);
