// After a single error, a replica of 0.7.0 offers its turn for as long as that job keeps running.
import type { LeaderContext } from 'raftbeat';
import * as current from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { L } from '../../support/constants.js';
import { Previous } from '../../support/previous-release.js';
import { World } from '../../support/virtual/time.js';

test('a replica on which a job is broken hands it back to 0.7.0 after each error there', async () => {
  using previous = new Previous('0.7.0');
  const old = await previous.import<typeof current>('./replicas');
  const world = new World();
  const record = new MemoryRecord();
  let failPoller = (): void => {};

  const poller = ({ signal }: LeaderContext) =>
    new Promise((resolve, reject) => {
      signal.addEventListener('abort', resolve);
      failPoller = () => reject(new Error('the connection was reset'));
    });

  async function start({ Replica }: typeof current, job: typeof poller): Promise<current.Replica> {
    const raft = new Replica({ record, clock: world.host(), leaderTimeoutMs: L });
    raft.on('warning', () => {}).on('error', () => {});
    void raft.start();
    for (const work of [job, () => {}]) void raft.whileLeader(work, { retry: true });
    await world.advance(3 * L);
    return raft;
  }

  const healthy = await start(old, poller);
  const broken = await start(current, () => Promise.reject(new Error('the key is missing')));
  for (let errors = 0; errors < 2; errors++) {
    failPoller();
    await world.until(() => broken.isLeader(), 2 * L);
    await world.advance(50 * L);
    expect(healthy.isLeader()).toBe(true);
  }
  await world.settle(Promise.all([healthy.stop(), broken.stop()]), 5 * L);
});
