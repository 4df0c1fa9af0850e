import { describe, expect, test, vi } from 'vitest';
import { L } from '../../support/constants.ts';
import { untilAborted } from '../../support/jobs/clusters.ts';
import { fail, hang } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS, type Kind } from '../../support/schedules/service.ts';

async function withLog(kind: Kind) {
  const info = vi.fn();
  const service = await elected(kind, { logger: { info, warn() {}, error() {} } });
  const reasonsOf = (ip: string): string[] =>
    info.mock.calls
      .filter(([{ node, event }]) => node === ip && event === 'leaderLost')
      .map(([, message]) => message.split(', because ')[1]);
  return { service, reasonsOf };
}

describe.each(KINDS)('the log of %s', (kind) => {
  test('blames a job for a resignation while it fails, but not once it has recovered', async () => {
    const { service, reasonsOf } = await withLog(kind);
    const first = service.leader;
    const jobs = service.instances.map(({ raft }) => {
      const job = vi.fn(untilAborted).mockImplementationOnce(fail);
      void raft.whileLeader(job);
      return job;
    });
    expect(await service.world.until(() => jobs.some(({ mock }) => mock.calls.length > 1), 30 * L)).toBe(
      true,
    );
    expect(reasonsOf(first.ip)[0]).toBe('it resigned with a failed or hung job');
    const { ip, raft, faults } = service.leader;
    expect(faults).toEqual([]);
    await service.finish<unknown>(raft.resign());
    expect(reasonsOf(ip).at(-1)).toBe('it resigned');
  });

  test('blames a hung job for a resignation', async () => {
    const { service, reasonsOf } = await withLog(kind);
    await service.add({ timeoutMs: 100 }, hang).runTo(12);
    const { ip, raft } = service.leader;
    await service.finish<unknown>(raft.resign());
    expect(reasonsOf(ip)).toEqual(['it resigned with a failed or hung job']);
  });

  test.each(['paused', 'cut off'])('gives only its own view on a follower that was %s', async (fault) => {
    const { service, reasonsOf } = await withLog(kind);
    const [leader, [follower]] = [service.leader, service.followers];
    service.network.isolate(follower.ip);
    if (fault === 'paused') follower.clock.stall();
    else follower.isDisconnected = true;
    await service.runTo(8);
    if (fault === 'paused') follower.clock.resume();
    await service.runTo(11);
    expect(reasonsOf(leader.ip)).toEqual([]);
    expect(reasonsOf(follower.ip)).toEqual([
      expect.stringMatching(/^this (node no longer hears|replica could not read)/),
    ]);
  });
});
