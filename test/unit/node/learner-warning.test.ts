import { MemoryNetwork, RaftNode } from 'raftbeat';
import { expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { withLateMember } from '../../support/virtual/late-member.ts';
import type { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

const warnings = (cluster: NodeCluster, ip: string): readonly string[] =>
  cluster.peer(ip).events.filter((event) => event.startsWith('warning'));

test('a member that joins after the cluster already has data emits one LEARNING warning on each start', async () => {
  const cluster = await withLateMember();
  expect(
    [A, B, C].map((ip) => warnings(cluster, ip).filter((it) => it === 'warning LEARNING').length),
  ).toEqual([0, 0, 1]);
  const stopped = cluster.node(C).stop();
  await cluster.advance(L);
  await stopped;
  await cluster.node(C).start();
  await cluster.advance(3 * L);
  expect(warnings(cluster, C).filter((it) => it === 'warning LEARNING')).toHaveLength(2);
});

test('a node emits the LEARNING warning as soon as it has saved its status as a learner', async () => {
  const cluster = await withLateMember(0);
  await cluster.until(() => cluster.node(C).metrics().learning === true);
  await cluster.advance(1);
  expect(warnings(cluster, C)).toContain('warning LEARNING');
});

test('a learner becomes a voter after removePeer(), addPeer() and promote(), as the LEARNING warning advises', async () => {
  const cluster = await withLateMember();
  const messages: string[] = [];
  cluster.node(C).on('warning', ({ message }) => messages.push(message));
  const [leader = ''] = cluster.leaders;
  const node = cluster.node(leader);
  for (const change of [() => node.removePeer(C), () => node.addPeer(C), () => node.promote(C)]) {
    const done = change();
    await cluster.advance(L);
    await done;
  }
  expect(cluster.node(C).metrics().learning).toBe(false);
  expect(messages).toEqual([]);
  const stopped = cluster.node(leader === A ? B : A).stop();
  await cluster.advance(5 * L);
  await stopped;
  expect(cluster.leaders).toEqual([leader]);
});

test('a node that joins through addPeer() does not emit the LEARNING warning', async () => {
  const clock = new PatientClock();
  const network = new MemoryNetwork();
  const [leader, joiner] = ['a', 'd'].map(
    (ip) =>
      new RaftNode({
        ip,
        clock,
        members: ip === 'a' ? ['a'] : [],
        transport: network.transport(),
        registry: true,
      }),
  ) as [RaftNode, RaftNode];
  const codes: string[] = [];
  joiner.on('warning', ({ code }) => codes.push(code));
  await Promise.all([leader.start(), joiner.start()]);
  await clock.during(leader.waitForLeader());
  await clock.during(leader.addPeer('d'));
  await clock.until(() => joiner.members.length === 2);
  expect(codes).toEqual([]);
  await clock.during(Promise.all([leader.stop(), joiner.stop()]));
});
