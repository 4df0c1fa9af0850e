import { RaftNode } from 'raftbeat';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { World } from '../../support/virtual/time.ts';

test.each([
  ['RaftNode', RaftNode, { ip: 'a' }],
  ['Replica', Replica, { record: new MemoryRecord() }],
])(
  'a subclass of %s can define fields whose names raftbeat also uses internally',
  async (_, Base, options) => {
    class Service extends (Base as typeof RaftNode) {
      scheduling = 'round-robin';
    }
    const world = new World();
    const raft = Object.assign(new Service({ ...options, clock: world.host() } as never), {
      hasFailedJob: 'never',
    });
    cleanups.push(() => world.settle(raft.stop(), 10_000));
    // A replica waits one election timeout, 5 s by default, before it claims leadership in a storage backend
    // that was empty.
    await world.settle(raft.elect(), 10_000);
    void schedule(raft, { name: 'report', cron: '0 3 * * *', record: new MemoryRecord() }, () => {});
    expect(raft.metrics().schedules).toMatchObject([{ name: 'report' }]);
    expect(raft).toMatchObject({ scheduling: 'round-robin', hasFailedJob: 'never' });
  },
);
