// The product writes every message in these tests, so rewording one fails here unless it is still recognized.
import type { Elector, RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { summarizeNoLeader } from '../../../src/observe/page/no-leader.ts';
import { describeDelay, describeJobFaults } from '../../../src/runtime/health/health.ts';
import {
  answeringId,
  handoverHeadline,
  jobSubjectIn,
  misdirectedText,
  NEXT_STEP,
  PREAMBLE,
  RECOVER_COMMAND,
  SYMPTOM,
} from '../../../src/wire/phrases.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { PEER_CLUSTERS, sleeper } from '../../support/jobs/clusters.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { elected } from '../../support/schedules/service.ts';
import { HostCluster } from '../../support/virtual/host-cluster.ts';
import { NodeCluster, type NodeClusterOptions } from '../../support/virtual/node-cluster.ts';
import { ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

async function healthOfLoneNode(options: NodeClusterOptions): Promise<string> {
  const cluster = new NodeCluster([A, B, C], options);
  await cluster.node(A).start();
  await cluster.advance(6 * L);
  return cluster.node(A).metrics().health.text;
}

async function healthOfLoneHost(groups: number): Promise<string> {
  const cluster = new HostCluster([A, B, C], { groups });
  await cluster.site(A).raft.start();
  await cluster.advance(6 * L);
  return cluster.site(A).raft.metrics().health.text;
}

function sentencesMatching(pattern: RegExp, text: string): readonly string[] {
  return text.split('. ').filter((sentence) => pattern.test(sentence));
}

describe('a health text is recognized', () => {
  test('from a node without a quorum', async () => {
    const text = await healthOfLoneNode({ registry: true });
    expect(summarizeNoLeader(text)).toMatchObject({
      cause: expect.stringMatching(/^No peer answers, [^.]*\. No quorum[^.]*\.$/),
      nextStep: `Start or reconnect ${B}, ${C}.`,
    });
    expect(sentencesMatching(NEXT_STEP, text)).toHaveLength(1);
    expect(sentencesMatching(SYMPTOM, text)).toEqual([B, C].map((ip) => expect.stringContaining(ip)));
    expect(text).toContain(RECOVER_COMMAND);
  });

  test('from a node that has not joined', async () => {
    const text = await healthOfLoneNode({ registry: true, members: [], stored: null });
    expect(sentencesMatching(NEXT_STEP, text)).toEqual([expect.stringContaining('addPeer')]);
  });

  test.each([1, 3, 4])('from a host with %i groups that have no leader', async (groups) => {
    const text = await healthOfLoneHost(groups);
    expect(summarizeNoLeader(text)?.cause).toContain('No quorum');
  });

  test('from a host whose election is pending', async () => {
    const cluster = new HostCluster([A, B, C], { groups: 1 });
    await cluster.start();
    const health = (): string => cluster.site(A).raft.metrics().health.text;
    await cluster.until(() => health().includes('pending'));
    expect(sentencesMatching(NEXT_STEP, health())).toEqual([expect.stringContaining('same groups')]);
  });

  test('from a replica that cannot reach its record', async () => {
    const world = new ReplicaCluster();
    const [holder, follower] = await world.pair();
    expect(summarizeNoLeader(holder.replica.metrics().health.text)).toBeNull();
    for (const process of [holder, follower]) process.link = () => ({ fails: 'before' });
    await world.run(3 * TIMEOUT);
    expect(summarizeNoLeader(holder.replica.metrics().health.text)?.nextStep).toMatch(/^Check the database/);
  });

  test.each(PEER_CLUSTERS)('from a %s that is handing over', async (_, create) => {
    const { world, members } = create(1);
    const { raft, service } = members[0]!;
    await service.start();
    void raft.whileLeader(() => sleeper(world)(100 * L));
    await world.advance(5 * L);
    const stopped = service.stop();
    await world.advance(L);
    expect(sentencesMatching(PREAMBLE, service.metrics().health.text).slice(-2)).toEqual([
      expect.stringContaining(handoverHeadline(A)),
      expect.stringContaining('handoverMs'),
    ]);
    await world.settle(stopped, 5 * L);
  });

  test('after an event loop delay', () => {
    const [sentence] = describeDelay([
      { ip: A, eventLoopDelay: { delayMs: 900, suggestedTimeoutMs: 3_000 } },
    ]);
    expect(sentence).toMatch(PREAMBLE);
  });
});

test.each([
  [{}, 'the whileLeader job'],
  [{ name: 'a "b" c' }, 'the whileLeader job "a \\"b\\" c"'],
])('the failure of a job with the options %j is recognized', async (options, subject) => {
  const cluster = new NodeCluster([A]);
  const { node, errors } = (await cluster.elect()).leader;
  void node.whileLeader(() => fail(), { ...options, retry: true });
  await cluster.until(() => errors.length > 0);
  expect(jobSubjectIn(errors[0]!.message)).toBe(subject);
  expect(describeJobFaults(node.metrics().health.jobFaults)).toEqual([expect.stringMatching(SYMPTOM)]);
});

test('the failure of a schedule is recognized', async () => {
  const service = await elected('groups');
  const errors: RaftError[] = [];
  const raft: Elector = service.leader.raft;
  raft.on('error', (error) => errors.push(error));
  service.add({ name: 'report' }, fail);
  await service.runTo(11);
  expect(jobSubjectIn(errors[0]!.message)).toBe('schedule "jobs/report"');
});

test('the rejection of a misdirected request tells which node answered', () => {
  expect(answeringId(misdirectedText(A, B))).toBe(B);
  expect(answeringId('Misdirected Request')).toBeUndefined();
});
