import { createRequire } from 'node:module';
import { RaftNode } from 'raftbeat';
import { controlSchedule } from 'raftbeat/schedule';
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.js';

test('controlSchedule() gives a clear error for a schedule registered through another installed copy of raftbeat', async () => {
  const other = createRequire(import.meta.url)('../../../dist/cjs/schedule/index.cjs');
  const raft = new RaftNode({ ip: 'a', registry: true });
  cleanups.push(() => raft.stop());
  await raft.start();
  void other.schedule(raft, { name: 'report', cron: '0 3 * * *' }, () => {});
  expect(() => controlSchedule(raft, 'report')).toThrow(/another copy of raftbeat.*serverExternalPackages/);
});
