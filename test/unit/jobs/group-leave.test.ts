import { describe, expect, test } from 'vitest';
import { A, B, C, H, L } from '../../support/constants.ts';
import { gate, outcome, settle } from '../../support/promises.ts';
import { checkHosts, HostCluster, leads } from '../../support/virtual/host-cluster.ts';

checkHosts();

test('calling stop() right after leave() does not abort the leadership transfer', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 1 });
  await hosts.elect();
  await hosts.advance(H);
  const { leader } = hosts.rolesOf('g0');
  await hosts.group(leader.ip).leave();
  await hosts.stop(leader);
  expect(hosts.sent(leader.ip, 'groups').at(-1)?.signal.aborted).toBe(false);
});

describe('when a group is reopened with a new job during leave()', () => {
  async function reopened() {
    const hosts = new HostCluster([A], { groups: 1 });
    await hosts.elect();
    const step = gate();
    const first = hosts.group(A).whileLeader(() => step.shut);
    await settle();
    const left = hosts.group(A).leave();
    const tokens: number[] = [];
    const second = hosts.group(A).whileLeader(({ fencingToken }) => tokens.push(fencingToken));
    const finish = async (): Promise<void> => {
      await hosts.advance(L);
      expect(tokens).toEqual([]);
      step.open();
      await Promise.all([first, left]);
      await hosts.advance(3 * L);
    };
    return { raft: hosts.site(A).raft, tokens, second, finish };
  }

  test('the new job runs after the old job has ended', async () => {
    const { raft, tokens, finish } = await reopened();
    await finish();
    expect([tokens, leads(raft)]).toEqual([[2], ['g0']]);
  });

  test('a second leave() call cancels the reopening', async () => {
    const { raft, tokens, second, finish } = await reopened();
    void raft.group('g0').leave();
    await finish();
    expect([tokens, raft.groups, await outcome(second)]).toEqual([[], [], 'resolved']);
  });

  test('stopping the host resolves the new whileLeader() call without running the new job', async () => {
    const { raft, tokens, second, finish } = await reopened();
    void raft.stop();
    await finish();
    expect([tokens, await outcome(second)]).toEqual([[], 'resolved']);
  });
});
