import { RaftNode } from 'raftbeat';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.js';

test.each([
  ['RaftNode', RaftNode, { ip: 'a' }],
  ['Replica', Replica, { record: new MemoryRecord() }],
])('a subclass of %s can use the names of internal members for its own fields', async (_, Base, options) => {
  class Service extends (Base as typeof RaftNode) {
    scheduling = 'round-robin';
  }
  const raft = Object.assign(new Service(options as never), { hasFailedJob: 'never' });
  cleanups.push(() => raft.stop());
  await raft.elect();
  void schedule(raft, { name: 'report', cron: '0 3 * * *', record: new MemoryRecord() }, () => {});
  expect(raft.metrics().schedules).toMatchObject([{ name: 'report' }]);
  expect(raft).toMatchObject({ scheduling: 'round-robin', hasFailedJob: 'never' });
});
