import { type RaftError, RaftNode } from 'raftbeat';
import { cancelRun, controlSchedule, schedule } from 'raftbeat/schedule';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { elected, KINDS } from '../../support/schedules/service.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

forbidUnhandledRejections();

/** Repeats a failing call without a delay, and expects the real event loop to run in the meantime. */
async function expectToYield(call: () => Promise<unknown>, code: string): Promise<void> {
  let hasYielded = false;
  setImmediate(() => {
    hasYielded = true;
  });
  const codes = new Set();
  for (let tries = 0; tries < 1_000 && !hasYielded; tries++)
    codes.add(await call().catch((error: RaftError) => error.code ?? error.name));
  expect({ hasYielded, codes: [...codes] }, String(call)).toEqual({ hasYielded: true, codes: [code] });
}

describe('a loop of failing calls lets the event loop run', () => {
  test.each(['NO_LEADER', 'NOT_RUNNING'])('if the registry rejects with %s', async (code) => {
    const node = new NodeCluster([A, B, C], { registry: true }).node(A);
    await node.start();
    if (code === 'NOT_RUNNING') await node.stop();
    await expectToYield(() => node.publish('key', 1), code);
    await expectToYield(() => node.remove('key'), code);
    await expectToYield(() => node.readDatum('key'), code);
    await expectToYield(() => node.promote(B), code);
    await expectToYield(() => node.removePeer(B), code);
  });

  test('if a stopped node is asked to add a peer, or to change Nacos data', async () => {
    const node = new RaftNode({ ip: A });
    await expectToYield(() => node.addPeer(B), 'NOT_RUNNING');
    await expectToYield(() => node.nacos.publish('key', {}), 'NOT_RUNNING');
    await expectToYield(() => node.nacos.remove('key'), 'NOT_RUNNING');
  });

  test('if a job without retry is registered again', async () => {
    await using node = new RaftNode({ ip: A }).on('warning', () => {}).on('error', () => {});
    await node.elect();
    await expectToYield(
      () => node.whileLeader(() => Promise.reject({ code: 'DOWN' }), { retry: false }),
      'DOWN',
    );
  });

  describe.each(KINDS)('on %s', (kind) => {
    test('that do not lead', async () => {
      const service = await elected(kind);
      const [follower] = service.followers;
      const { raft } = follower;
      const signal = AbortSignal.abort();
      await expectToYield(() => raft.resign(), 'NOT_LEADER');
      await expectToYield(() => raft.elect({ signal }), 'ABORTED');
      await expectToYield(() => raft.whileLeader(() => {}, null as never), 'TypeError');
      follower.isDisconnected = true;
      service.network.isolate(follower.ip);
      await service.world.until(() => raft.leader === null, 5 * L);
      await expectToYield(() => raft.waitForLeader({ signal }), 'ABORTED');
    });

    test('whose schedules have ended', async () => {
      const service = (await elected(kind)).add();
      const [{ raft, process }] = service.followers;
      await service.finish(process.stop());
      await service.world.advance(L);
      await expectToYield(() => cancelRun(raft, 'report', new Date(0)), 'BAD_OPTION');
    });
  });

  test('if the controls of a schedule are refused, or their node has stopped', async () => {
    const { world, peers } = new NodeCluster([A], { registry: true });
    const { node } = peers[0]!;
    await world.settle(node.elect(), 5 * L);
    void schedule(node, { name: 'report', cron: '@daily' }, () => {});
    const control = controlSchedule(node, 'report');
    await control.runNow();
    await expectToYield(control.runNow, 'BUSY');
    await expectToYield(() => cancelRun(node, 'report', new Date(0)), 'BUSY');
    await world.settle(node.stop(), 5 * L);
    for (const call of [control.pause, control.resume, control.runNow, control.deleteState])
      await expectToYield(call, 'NOT_RUNNING');
  });
});
