// These samples are leases in format 1. Every release must honor them: add samples,
// but never edit one.
import { expect, test } from 'vitest';
import { ReplicaCluster } from '../../support/virtual/replica-cluster.ts';

const format1 = (state: string): string =>
  `{"kind":"raftbeat-lease","format":1,"state":"${state}","term":4000000000000,"timeoutMs":3000,"label":"http://10.0.3.7:3000","writer":"5d1c0c0e-7b0a-4c57-9f43-2f6a1f0b8e11","sequence":42}`;

test.each([
  ['held', 'http://10.0.3.7:3000'],
  ['vacant', undefined],
])('a replica honors the timeout and term of a %s lease stored in format 1', async (state, leader) => {
  const world = new ReplicaCluster();
  world.record.value = format1(state);
  const { replica } = world.start();
  await world.run(2_900);
  expect(replica.leader?.ip).toBe(leader);
  expect(world.record.value).toBe(format1(state));
  await world.run(200);
  expect(replica.fencingToken).toBeGreaterThan(4_000_000_000_000);
});

test('a replica raises the term when acquiring a released lease stored in format 1', async () => {
  const world = new ReplicaCluster();
  world.record.value = format1('released');
  const { replica } = world.start();
  await world.run(100);
  expect(replica.fencingToken).toBeGreaterThan(4_000_000_000_000);
});
