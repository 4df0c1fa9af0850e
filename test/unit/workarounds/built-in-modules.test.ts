import { RaftNode } from 'raftbeat';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { ValueCache } from '../../../src/replicas/value-cache.ts';

describe('without process.getBuiltinModule, as in a browser,', () => {
  beforeEach(() => {
    const { getBuiltinModule } = process;
    Object.assign(process, { getBuiltinModule: undefined });
    return () => Object.assign(process, { getBuiltinModule });
  });

  test('a large record is read without a digest', async () => {
    const value = 'x'.repeat(5_000);
    const cache = new ValueCache(() => false);
    const fetch = vi.fn(async () => ({ value }));
    expect([await cache.read(fetch), await cache.read(fetch)]).toEqual([value, value]);
    expect(fetch).toHaveBeenLastCalledWith(undefined);
  });

  test('a node with stopOnSignals leads', async () => {
    await using raft = new RaftNode({ ip: 'a', stopOnSignals: true });
    expect(await raft.elect()).toMatchObject({ fencingToken: 1 });
  });
});
