// A run in the registry finishes where it started, during an upgrade and during a rollback.
import * as main from 'raftbeat';
import * as schedules from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { A, B, C, TIMING } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { Network, TestTransport } from '../../support/virtual/network.ts';
import { World } from '../../support/virtual/time.ts';

test.each([
  { holder: 'previous', others: 'current' },
  { holder: 'current', others: 'previous' },
] as const)('a run on a $holder node that stops among $others nodes finishes once', async (row) => {
  using previous = new Previous();
  const versions = {
    current: { ...main, ...schedules },
    previous: {
      ...(await previous.import<typeof main>('.')),
      ...(await previous.import<typeof schedules>('./schedule')),
    },
  };
  const world = new World();
  const network = new Network(world);
  const members = [{ ip: A, priority: 100 }, { ip: B }, { ip: C }];
  const ends: string[] = [];
  const nodes = members.map(({ ip }) => {
    const { RaftNode, MemoryStore, schedule } = versions[ip === A ? row.holder : row.others];
    const clock = world.host();
    const transport = new TestTransport(network, clock);
    const store = new MemoryStore();
    const node = new RaftNode({
      ...TIMING,
      ip,
      members,
      clock,
      transport,
      store,
      registry: true,
      random: () => 0.5,
    });
    node.on('warning', () => {}).on('error', () => {});
    const job = async ({ signal }: schedules.ScheduleContext) => {
      await new Promise<void>((resolve) => {
        clock.setTimer(resolve, 20_000);
        signal.addEventListener('abort', () => resolve());
      });
      ends.push(signal.aborted ? 'aborted' : 'finished');
      signal.throwIfAborted();
    };
    void schedule(node, { name: 'report', cron: '@yearly', firstRun: 'at-startup' }, job);
    void node.start();
    return node;
  });
  await world.advance(8_000);
  expect(nodes[0]?.isLeader()).toBe(true);
  await world.settle((nodes[0] as main.RaftNode).stop(), 30_000);
  await world.advance(90_000);
  expect(ends).toEqual(['finished']);
  expect(nodes[1]?.metrics().schedules?.[0]?.lastRun?.result).toBe('succeeded');
});
