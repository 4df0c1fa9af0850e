// Instances of the previous release and of this one tell each other whether they have jobs.
import * as core from 'raftbeat';
import * as replicas from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test } from 'vitest';
import { A, B, C, L, TIMING } from '../../support/constants.ts';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { Previous } from '../../support/previous-release.ts';
import { Network, TestTransport } from '../../support/virtual/network.ts';
import { World } from '../../support/virtual/time.ts';

type Kind = 'nodes' | 'replicas';
type Member = core.RaftNode | replicas.Replica;

const fail = (): Promise<never> => Promise.reject(new Error('broken'));

/** Starts one instance of the previous release and two of this one, and lets the chosen one lead. */
async function mixed(kind: Kind, first: 'old' | 'fresh') {
  using previous = new Previous();
  const released = {
    ...(await previous.import<typeof core>('.')),
    ...(await previous.import<typeof replicas>('./replicas')),
  };
  const world = new World();
  const [network, record] = [new Network(world), new MemoryRecord()];
  const elected: string[] = [];
  const create = (ip: string, { RaftNode, MemoryStore, Replica }: typeof released): Member => {
    const clock = world.host();
    const transport = new TestTransport(network, clock);
    const raft =
      kind === 'nodes'
        ? new RaftNode({ ...TIMING, ip, members: [A, B, C], clock, transport, store: new MemoryStore() })
        : new Replica({ record, label: ip, clock, leaderTimeoutMs: L });
    (raft as core.RaftNode)
      .on('error', () => {})
      .on('warning', () => {})
      .on('makeLeader', ({ leader }) => leader.ip === ip && elected.push(ip));
    return raft;
  };
  const current = { ...core, ...replicas };
  const all = { old: create(A, released), fresh: create(B, current), other: create(C, current) };
  const electedWithin = async (timeouts: number): Promise<string[]> => {
    elected.length = 0;
    await world.advance(timeouts * L);
    return elected;
  };
  void all[first].start();
  if (kind === 'replicas') await electedWithin(2);
  for (const raft of Object.values(all)) void raft.start();
  await electedWithin(5);
  const leader = Object.values(all).find((raft) => raft.isLeader()) as core.RaftNode;
  if (leader !== all[first]) void leader.resign(all[first].ip);
  await electedWithin(1);
  expect(all[first].isLeader()).toBe(true);
  return { ...all, electedWithin };
}

describe.each<Kind>(['nodes', 'replicas'])('among %s of two releases', (kind) => {
  test.each([
    ['old', 'fresh'],
    ['fresh', 'old'],
  ] as const)(
    'the %s leader without jobs yields to the %s instance, which has one',
    async (first, worker) => {
      const cluster = await mixed(kind, first);
      void cluster[worker].whileLeader(untilAborted);
      expect(await cluster.electedWithin(20)).toEqual([worker === 'old' ? A : B]);
    },
  );

  test("an idle leader of the previous release yields to this release's elect()", async () => {
    const { fresh, electedWithin } = await mixed(kind, 'old');
    void fresh.elect();
    expect(await electedWithin(20)).toEqual([B]);
  });

  test.each([
    ['old', 'fresh'],
    ['fresh', 'old'],
  ] as const)('a job that fails on the %s leader moves to the %s instance', async (first, worker) => {
    const cluster = await mixed(kind, first);
    void cluster[worker].whileLeader(untilAborted);
    void cluster.other.whileLeader(fail);
    void cluster[first].whileLeader(fail);
    await cluster.electedWithin(20);
    expect([cluster[worker].isLeader(), await cluster.electedWithin(30)]).toEqual([true, []]);
  });
});
