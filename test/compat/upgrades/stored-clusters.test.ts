// Clusters start on the stores of earlier releases, with their member lists, store ids and founder ids.
import type { Member, RaftNodeOptions } from 'raftbeat';
import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { fixturesOf, readFixture } from '../../support/stored-fixtures.ts';
import { CURRENT, VirtualCluster } from './virtual-cluster.ts';

interface Stored {
  readonly members: readonly Required<Member>[];
  readonly data: readonly Entry[];
  readonly stored: Readonly<Record<string, { readonly data: Log }>>;
}

interface Entry {
  readonly key: string;
  readonly value: string;
}

interface Log {
  readonly base: { readonly datums: readonly [string, Entry][] };
  readonly tail: readonly { readonly ops: readonly Entry[] }[];
}

/** Returns the id of the store with which each member has joined, according to the log's last member list. */
function storeIdsIn({ base, tail }: Log): readonly (number | undefined)[] {
  const entries = [...base.datums.map(([, entry]) => entry), ...tail.flatMap(({ ops }) => ops)];
  const list = entries.findLast(({ key }) => key === 'raftbeat:members')!.value;
  return JSON.parse(list).map(({ learner, readmit }: Record<string, number>) => readmit ?? learner);
}

/** Starts every node without a member list, and checks that the cluster has its members and its data. */
async function resume(fixture: string, options: Partial<RaftNodeOptions> = {}): Promise<VirtualCluster> {
  const { members, data, stored } = readFixture<Stored>(fixture);
  const cluster = await VirtualCluster.create(fixture);
  for (const { ip } of members) await cluster.start(CURRENT, ip, { members: [], registry: true, ...options });
  await cluster.until('three voters', () => cluster.leader?.metrics().health.failuresTolerated === 1);
  await cluster.advance(L);
  for (const node of cluster.nodes.values()) {
    expect(node.members).toMatchObject(members);
    expect(node.members.map((member) => Reflect.get(member, 'learner'))).toEqual(storeIdsIn(stored[A]!.data));
    expect(node.keys().toSorted()).toEqual(data.map(({ key }) => key).sort());
    expect(data.map(({ key }) => node.getDatum(key))).toMatchObject(data);
  }
  return cluster;
}

/** Stops B, so that a write needs the vote of C. */
async function expectToWriteWithC(cluster: VirtualCluster): Promise<void> {
  await cluster.stop(B);
  await cluster.advance(3 * L);
  const leader = await cluster.elected();
  await cluster.finish(leader.publish('upgraded', true));
  expect(await cluster.finish(cluster.nodes.get(C)!.readDatum('upgraded'))).toMatchObject({ value: true });
}

test.each(fixturesOf('registry'))('a cluster resumes from %s', async (fixture) => {
  const cluster = await resume(fixture);
  await expectToWriteWithC(cluster);
  // The key was removed at timestamp 2, and timestamps never repeat.
  const { timestamp } = await cluster.finish(cluster.leader!.publish('removed', 'back'));
  expect(timestamp).toBeGreaterThan(2);
});

test.each(fixturesOf('readmitting'))('a cluster completes the readmission in %s', async (fixture) => {
  await expectToWriteWithC(await resume(fixture));
});

test.each(fixturesOf('readmitted'))('the readmitted store in %s keeps its vote', async (fixture) => {
  await expectToWriteWithC(await resume(fixture, { readmit: false }));
});

test.each([
  ['registry/0.2.0-2', 'has no founder id', 'STRANGER'],
  ['registry/0.3.0-2', 'has a founder id', 'SECOND_CLUSTER'],
])('if the founder of %s, which %s, loses its store, it warns with %s', async (fixture, _, code) => {
  const cluster = await resume(fixture);
  await cluster.stop(A);
  cluster.wipe(A);
  const founder = await cluster.start(CURRENT, A, { members: [A], registry: true });
  const codes: string[] = [];
  founder.on('warning', (warning) => codes.push(warning.code));
  await cluster.advance(10 * L);
  expect(codes).toContain(code);
  expect(await cluster.finish(cluster.nodes.get(B)!.readDatum('last'))).toMatchObject({ value: 1 });
});
