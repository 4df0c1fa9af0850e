import * as current from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { L } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { World } from '../../support/virtual/time.ts';

test('a standby hands over to the previous release, and takes over only once it may', async () => {
  using previous = new Previous();
  const released = await previous.import<typeof current>('./replicas');
  const world = new World();
  const options = { record: new MemoryRecord(), leaderTimeoutMs: L };
  let isLive = true;
  const raft = new current.Replica({
    ...options,
    label: 'new',
    clock: world.host(),
    mayLead: () => isLive,
  });
  const old = new released.Replica({ ...options, label: 'old', clock: world.host() });
  const expectLeader = async (label: string): Promise<void> => {
    await world.advance(2 * L);
    expect([raft.leader?.ip, old.leader?.ip]).toEqual([label, label]);
  };
  await world.settle(raft.elect(), 2 * L);
  void old.start();
  await expectLeader('new');
  isLive = false;
  await expectLeader('old');
  void old.resign();
  await expectLeader('old');
  isLive = true;
  void old.resign();
  await expectLeader('new');
  await world.settle(Promise.all([raft.stop(), old.stop()]), 5 * L);
});
