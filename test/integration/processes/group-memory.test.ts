import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const PROGRAM = `
  import { RaftHost } from 'raftbeat/host';
  import { MemoryNetwork } from 'raftbeat';
  const host = new RaftHost({ ip: 'a', members: ['a'], transport: new MemoryNetwork().transport('a') });
  const heap = () => (gc(), process.memoryUsage().heapUsed);
  const before = heap();
  for (let at = 0; at < 10_000; at++) host.group('tenant-' + at);
  console.log(JSON.stringify((heap() - before) / host.groups.length));`;

test('opening a group takes less than a kilobyte of heap', async () => {
  const args = ['--expose-gc', '--input-type=module', '--eval', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(JSON.parse(stdout)).toBeLessThan(1_000);
});
