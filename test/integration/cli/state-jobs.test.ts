import { RaftHost } from 'raftbeat/host';
import { HttpTransport } from 'raftbeat/http';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { expect, test, vi } from 'vitest';
import { describeTroubledJobs } from '../../../src/cli/job-faults.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { cleanups, cluster, raftbeat } from './kit.ts';

const fail = () => Promise.reject(new Error('password hunter2 was rejected'));

test('`raftbeat state` names a failed schedule once, without its error, and still exits with 0', async () => {
  const { nodes, leader, followers } = await cluster({}, { registry: true });
  const name = 'report\u202e';
  for (const node of nodes) {
    node.on('error', () => {}).on('warning', () => {});
    void schedule(node, { name, cron: '0 3 29 2 *', maxAttempts: 1 }, fail);
  }
  expect((await raftbeat(['state', leader.ip])).stdout).not.toMatch(/trouble|raftbeat schedules/);
  await controlSchedule(leader, name).runNow();
  await vi.waitUntil(() => nodes.every((node) => node.metrics().health.jobFaults.length > 0), PATIENCE_MS);

  const { code, stdout, stderr } = await raftbeat(['state', followers[0].ip]);
  expect([code, stderr]).toEqual([0, '']);
  expect(
    stdout.match(/^Schedule "report " is in trouble \(failed\), according to \S+, \S+, \S+$/gm),
  ).toHaveLength(1);
  expect(stdout).toContain('run `raftbeat schedules URL`');
  const json = (await raftbeat(['state', leader.ip, '--local', '--json'])).stdout;
  expect(JSON.parse(json).jobFaults).toEqual([{ state: 'failed', schedule: name, reportedBy: [leader.ip] }]);
  expect(stdout + json).not.toContain('hunter2');
});

test('`raftbeat state` names the host and the group of a failed whileLeader job', async () => {
  const ip = await freeAddress();
  const host = new RaftHost({ ip, members: [ip], transport: new HttpTransport(), bootstrap: true });
  host.on('error', () => {}).on('warning', () => {});
  cleanups.push(() => host.stop());
  await host.start();
  await host
    .group('billing')
    .whileLeader(fail, { retry: false })
    .catch(() => {});
  const { stdout } = await raftbeat(['state', ip, '--voters']);
  expect(stdout).toContain(`Job "fail" in group "billing" is in trouble (failed) on ${ip}\n`);
});

test('`raftbeat state` names at most ten jobs', () => {
  const lines = (count: number) =>
    describeTroubledJobs(Array(count).fill({ state: 'hung', reportedBy: ['a'] }));
  const named = Array(10).fill('A whileLeader job is in trouble (hung) on a');
  expect(lines(10)).toEqual([...named, expect.stringContaining('To see the errors')]);
  expect(lines(12)).toEqual([...named, '... and 2 more', expect.stringContaining('To see the errors')]);
});
