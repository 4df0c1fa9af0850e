import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { gate, outcome } from '../../support/promises.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';

checkHosts();

/** `A` has lost its group and just won it again, but has no lease yet. Its job of the first term is still running. */
async function reelected() {
  const hosts = new HostCluster([{ ip: A, priority: 2 }, B, C], { groups: 1, handoverMs: 20 * L });
  const group = hosts.group(A);
  const job = gate();
  void group.whileLeader(() => job.shut);
  await hosts.elect();
  const repairs = [A, B].map((ip) => hosts.network.isolate(ip));
  await hosts.advance(2 * L);
  // Only `A` can collect votes.
  const mute = hosts.network.treat((from) => (from === A ? null : { does: 'lose' }));
  for (const repair of repairs) repair();
  await hosts.until(() => group.state === 'LEADER');
  mute();
  expect([group.term, group.isLeader()]).toEqual([2, false]);
  return {
    hosts,
    group,
    endJob: job.open,
    leave: () => group.leave(),
    stop: () => hosts.site(A).raft.stop(),
    hasSuccessor: () => [B, C].some((ip) => hosts.group(ip).isLeader()),
  };
}

describe.each(['leave', 'stop'] as const)('%s() on a host that has just won a group again', (call) => {
  test('neither waits nor transfers while a job of the earlier term is running', async () => {
    const it = await reelected();
    expect(await outcome(it[call]())).toBe('resolved');
    expect(await it.hosts.until(it.hasSuccessor, 2 * L)).toBeGreaterThan(L - H);
  });

  test('transfers at once if that job has ended', async () => {
    const it = await reelected();
    it.endJob();
    await it.hosts.advance(0);
    void it[call]();
    expect(await it.hosts.until(it.hasSuccessor)).toBeLessThan(H);
  });

  test('waits for that job and then transfers, if the host holds the lease', async () => {
    const it = await reelected();
    await it.hosts.until(() => it.group.isLeader());
    const ended = it[call]();
    await it.hosts.advance(3 * L);
    expect(await outcome(ended)).toBe('pending');
    it.endJob();
    expect(await it.hosts.until(it.hasSuccessor)).toBeLessThan(H);
  });
});
