import type { RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { BeatsReply } from '../../../src/wire/replies.ts';
import { A, B, C, H, IN_USE, L } from '../../support/constants.ts';
import { settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads, namesOf } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { beats, peer } from '../../support/virtual/requests.ts';

checkHosts();

describe('when one heartbeat covers many groups', () => {
  test('the reply names the groups that the receiver rejected', async () => {
    const hosts = new HostCluster();
    await hosts.start();
    const led = [
      { group: 'g0', term: 3 },
      { group: 'x', term: 1 },
    ];
    const reply = (await hosts.network.receive(A, beats({ version: 7, led, sentAt: 5.5 }))) as BeatsReply;
    expect(reply).toMatchObject({
      sentAt: 5.5,
      version: 7,
      refused: [{ group: 'x', code: 'UNKNOWN_GROUP' }],
    });
    expect(hosts.group(A, 'g0').leader).toMatchObject({ ip: B, term: 3 });
    const gap = await hosts.network.receive(A, beats({ since: 9, version: 10, led: [] }));
    expect(gap).toMatchObject({ version: 7, refused: [] });
  });

  describe('if processing takes several event loop iterations', () => {
    const led = [
      ...namesOf(2_100).map((name) => ({ group: `x-${name}`, term: 1 })),
      { group: 'g0', term: 1 },
    ];

    /** Sends a heartbeat, and returns an object in which the reply is stored when it arrives. */
    async function sent(hosts: HostCluster) {
      const answer: { reply: BeatsReply | null } = { reply: null };
      await hosts.start();
      void hosts.network.receive(A, beats({ led })).then((reply) => {
        answer.reply = reply as BeatsReply;
      });
      await settle();
      return answer;
    }

    test('the receiver answers other requests in between', async () => {
      const hosts = new HostCluster();
      const answer = await sent(hosts);
      expect(await hosts.network.receive(A, { type: 'state' })).toMatchObject({ ip: A });
      expect(answer.reply).toBeNull();
      await hosts.advance(1);
      expect(answer.reply?.refused).toHaveLength(2_100);
      expect(hosts.group(A, 'g0').leader).toMatchObject({ ip: B, term: 1 });
    });

    test('groups that were removed in the meantime are skipped', async () => {
      const hosts = new HostCluster();
      const answer = await sent(hosts);
      void hosts.network.receive(A, beats({ since: 1, version: 2, led: [], unled: ['g0'] }));
      await hosts.advance(1);
      expect(answer.reply).toMatchObject({ version: 1 });
      expect(answer.reply?.refused).toHaveLength(2_100);
      expect(hosts.group(A, 'g0').leader).toBeNull();
    });
  });

  test('the receiver rejects a group with an outdated term, and returns the current term', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 1 });
    hosts.site(A).store.states.set('g0', { ...IN_USE, term: 9 });
    await hosts.start();
    expect(await hosts.network.receive(A, beats())).toMatchObject({
      refused: [{ group: 'g0', code: 'OUT_OF_DATE', term: 9 }],
    });
  });

  test("a restarted host learns the sender's groups within one heartbeat interval", async () => {
    const hosts = new HostCluster([A, B, C], { groups: 9, balance: false });
    await hosts.elect();
    const [first] = hosts.sites.filter(({ raft }) => leads(raft).length > 0);
    const other = hosts.sites.find((site) => site !== first)!;
    await hosts.stop(other);
    await hosts.advance(L);
    await other.raft.start();
    await hosts.advance(H + 5);
    for (const name of leads(first!.raft)) expect(other.raft.group(name).leader?.ip).toBe(first!.ip);
  });
});

slowTest(
  'a restarted host learns every leader even if the list of groups spans several messages',
  async () => {
    const followers = [B, C].map((ip) => ({ ip, priority: 0 }));
    const hosts = new HostCluster([A, ...followers], { groups: 0 });
    for (const name of namesOf(1_500).map((each) => `${each}${'\u7d44'.repeat(250)}`))
      for (const { raft, store } of hosts.sites) {
        raft.group(name);
        store.states.set(name, IN_USE);
      }
    const isTooLong = (request: RaftRequest): boolean => Buffer.byteLength(JSON.stringify(request)) > 2 ** 20;
    hosts.network.treat((_from, _to, request) => (isTooLong(request) ? LOSE : null));
    await hosts.elect();
    const back = hosts.site(B);
    await hosts.stop(back);
    await back.raft.start();
    await hosts.until(() => hosts.isLed(), L);
    expect(back.raft.groups.map(({ leader }) => leader?.ip)).toEqual(Array(1_500).fill(A));
  },
);

test('when a heartbeat reply shows a higher term for one group, the leader steps down in that group only', async () => {
  const hosts = new HostCluster();
  await hosts.spread();
  const { leader, others } = hosts.rolesOf('g0');
  const { term } = hosts.group(leader.ip);
  const before = hosts.names.map((name) => hosts.leadersOf(name));
  const higher = { ...peer(others[1].ip, { state: 'CANDIDATE', voteFor: others[1].ip }), term: term + 5 };
  const events = leader.events.length;
  const { granted } = (await hosts.ask(others[0].ip, 'g0', {
    type: 'vote',
    peer: higher,
    transfer: true,
  })) as { granted: boolean };
  expect(granted).toBe(true);
  await hosts.until(() => hosts.leadersOf('g0').length === 1 && hosts.group(leader.ip).term > term);
  expect(leader.events.slice(events)[0]).toBe(`g0 leaderLost ${leader.ip} ${term}`);
  expect(hosts.names.slice(1).map((name) => hosts.leadersOf(name))).toEqual(before.slice(1));
  expect(leader.events.slice(events).every((event) => event.startsWith('g0 '))).toBe(true);
});
