import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { describe, expect, test } from 'vitest';
import { A, B, C, H, L, TIMING } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { TestGroupStore } from '../../support/virtual/host-cluster.ts';
import { TestTransport } from '../../support/virtual/network.ts';
import { TestStore } from '../../support/virtual/store.ts';

forbidUnhandledRejections();

const members = [{ ip: A, priority: 9 }, B, C];

describe.each<[string, 'node' | 'group', Pick<RaftNodeOptions, 'registry' | 'releaseOnDisconnect'>]>([
  ['a node', 'node', {}],
  ['a node with a registry', 'node', { registry: true }],
  ['a node with releaseOnDisconnect', 'node', { releaseOnDisconnect: true }],
  ['a group', 'group', {}],
])('a replacement that takes over the store of a live leader (%s)', (_name, kind, options) => {
  /** Elects node A, and starts a second process on its store. Requests to A then reach the new process. */
  async function takeOver() {
    const cluster = new Deployment({ members, ...options }, kind);
    const store = kind === 'node' ? new TestStore(null) : new TestGroupStore();
    await cluster.start([A], { store: store as TestStore });
    await cluster.start([B, C]);
    expect(await cluster.leader()).toBe(A);
    await cluster.world.advance(H);
    const clock = cluster.world.host();
    const transport = new TestTransport(cluster.network, clock);
    const shared = { ...TIMING, ...options, ip: A, members, clock, transport, random: () => 0.5 };
    const process =
      store instanceof TestStore ? new RaftNode({ ...shared, store }) : new RaftHost({ ...shared, store });
    const replacement = process instanceof RaftHost ? process.group('jobs') : process;
    await cluster.settle(process.start());
    return { cluster, old: cluster.peer(A), replacement };
  }

  test('is not elected, and does not depose the old process', async () => {
    const { cluster, old, replacement } = await takeOver();
    const { term } = old;
    expect(await cluster.world.until(() => replacement.isLeader() || !old.isLeader(), 6 * L)).toBe(false);
    expect([A, B, C].map((ip) => cluster.peer(ip).term)).toEqual([term, term, term]);
  });
});

test.each(['node', 'group'] as const)(
  'a %s that is the only electable voter leads again one election timeout after a restart',
  async (kind) => {
    const only = [A, { ip: B, priority: 0 }, { ip: C, priority: 0 }];
    const cluster = new Deployment({ members: only }, kind).keepStores();
    await cluster.start([A, B, C]);
    await cluster.leader();
    await cluster.start([A]);
    expect(await cluster.world.until(() => cluster.peer(A).isLeader(), L + H)).toBe(true);
  },
);
