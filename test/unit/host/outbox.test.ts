import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { Beats, GroupRequests } from '../../../src/core/messages.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import type { GroupDriver, RunningHost } from '../../../src/host/group-driver.ts';
import type { HostDriver } from '../../../src/host/host-driver.ts';
import { Outbox } from '../../../src/host/outbox.ts';
import type { RpcClient } from '../../../src/runtime/driving/rpc-client.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads, namesOf } from '../../support/virtual/host-cluster.ts';
import { HOLD } from '../../support/virtual/network.ts';
import { peer } from '../../support/virtual/requests.ts';

checkHosts();

type Message = [string[], GroupRequests, (reply: unknown) => void, (error: RaftError) => void, number];

/** Returns an outbox with a 500 ms request deadline and two messages in flight. */
async function busyOutbox(isAnyDown = false) {
  const messages: Message[] = [];
  const clock = { ms: 0, now: () => clock.ms, afterMail: (run: () => void) => queueMicrotask(run) };
  const outbox = new Outbox(B, {
    isRunning: true,
    now: clock.now,
    onReplies: () => {},
    heartbeats: { isDown: () => false, isAnyDown },
    options: { clock, members: { ips: [A, B] }, transport: {}, timing: resolveTiming({ clockDrift: 0 }) },
    messages: { readReply: (_from: string, _type: string, _raw: unknown, decode: () => unknown) => decode() },
    requests: { begin: (...message: Message) => messages.push(message) },
  } as unknown as RunningHost);
  const ask = async (name: string) => {
    const core = { self: { ...peer(A), state: 'CANDIDATE' }, state: { round: null } };
    const groupDriver = {
      name,
      core,
      isRunning: true,
      pendingRequests: 0,
      deliver: () => {},
    } as unknown as GroupDriver;
    outbox.put(groupDriver, { type: 'vote', peer: peer(A) });
    await settle();
    return groupDriver;
  };
  const receivedAt = (ms: number) => {
    clock.ms = ms;
    outbox.onHeartbeat();
    return settle();
  };
  await ask('first');
  await ask('second');
  const [, , answer, fail] = messages[0] as Message;
  const later = () =>
    messages.slice(2).map(([, { requests }, , , ms]) => `${requests.map(({ group }) => group)} in ${ms} ms`);
  return { outbox, messages, ask, receivedAt, answer, fail, later };
}

describe('when two messages to a host are already in flight', () => {
  test('further requests wait for a reply and are then sent together', async () => {
    const { ask, answer, later } = await busyOutbox();
    await ask('x');
    await ask('y');
    expect(later()).toEqual([]);
    answer({ replies: [{ ...peer(B), granted: true }] });
    await settle();
    expect(later()).toEqual(['x,y in 500 ms']);
  });

  test('queued requests go out with the next heartbeat and keep their original deadline', async () => {
    const { ask, receivedAt, later } = await busyOutbox();
    await ask('x');
    await receivedAt(80);
    await ask('y');
    expect(later()).toEqual(['x in 420 ms', 'y in 500 ms']);
  });

  test('a queued vote request is dropped if the election ends', async () => {
    const { ask, receivedAt, later } = await busyOutbox();
    const groupDriver = await ask('x');
    await ask('y');
    groupDriver.core.self.state = 'LEADER';
    await receivedAt(0);
    expect(later()).toEqual(['y in 500 ms']);
    expect(groupDriver.pendingRequests).toBe(0);
  });

  test('a queued request that times out is never sent', async () => {
    const { ask, receivedAt, later } = await busyOutbox();
    const groupDriver = await ask('x');
    await receivedAt(500);
    expect(later()).toEqual([]);
    expect(groupDriver.pendingRequests).toBe(0);
  });
});

test.each([
  ['UNREACHABLE', 'only after the next heartbeat', ['y in 500 ms']],
  ['TIMEOUT', 'without delay', ['x in 500 ms', 'y in 500 ms']],
] as const)(
  'after a request to a host fails with %s, vote requests to that host resume %s',
  async (code, _, expected) => {
    const { ask, receivedAt, fail, later } = await busyOutbox();
    fail(new RaftError(code, 'no answer'));
    await ask('x');
    await receivedAt(100);
    await ask('y');
    expect(later()).toEqual(expected);
  },
);

slowTest(
  'a host sends only one heartbeat per interval to a dead peer, even while many groups hold elections',
  async () => {
    const hosts = new HostCluster([A, B, C], { groups: 60 });
    await hosts.spread();
    hosts.network.treat((from, to) => (from === C || to === C ? { does: 'reject', cause: 'gone' } : null));
    const since = hosts.now;
    await hosts.advance(2 * L);
    expect(leads(hosts.site(A).raft).length).toBeGreaterThan(20);
    expect(hosts.sent(A, 'beats').filter(({ to, at }) => to === C && at > since)).toHaveLength((2 * L) / H);
  },
);

slowTest(
  'when one peer is dead and the other is overloaded, a host postpones further elections',
  async () => {
    const hosts = new HostCluster([{ ip: A, priority: 9 }, { ip: B, priority: 0 }, C], { groups: 400 });
    hosts.network.treat((from, to) => (from === C || to === C ? { does: 'reject', cause: 'gone' } : HOLD));
    await hosts.start();
    await hosts.advance(1.8 * L);
    const askedOf = (ip: string) =>
      hosts
        .sent(A, 'groups')
        .filter(({ to }) => to === ip)
        .flatMap(({ request }) => (request as GroupRequests).requests.map(({ group }) => group));
    const living = new Set(askedOf(B));
    expect(living.size).toBe(250);
    expect(askedOf(C).filter((group) => !living.has(group))).toEqual([]);
  },
);

slowTest(
  'a host sends no per-group requests, such as vote requests, to a peer that has stopped answering heartbeats',
  async () => {
    const hosts = new HostCluster([A, B, C], { groups: 60 });
    await hosts.spread();
    hosts.network.treat((from, to) => (from === C || to === C ? { does: 'reject', cause: 'gone' } : null));
    const since = hosts.now;
    await hosts.advance(2 * L);
    expect(leads(hosts.site(A).raft).length + leads(hosts.site(B).raft).length).toBe(60);
    expect(hosts.sent(A, 'groups').filter(({ to, at }) => to === C && at > since)).toEqual([]);
  },
);

test('a host still sends vote requests to a peer after two heartbeats to that peer have failed', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 6, balance: false });
  await hosts.elect();
  const [name = ''] = leads(hosts.site(B).raft);
  expect(leads(hosts.site(A).raft)).not.toEqual([]);
  hosts.network.treat((from, _to, { type }) =>
    from === A && type === 'beats' ? { does: 'reject', cause: 'reset' } : null,
  );
  const before = hosts.sent(A, 'beats').length;
  await hosts.until(() => hosts.sent(A, 'beats').length >= before + 4);
  hosts
    .group(B, name)
    .resign(A)
    .catch(() => {});
  await hosts.advance(0);
  await hosts.advance(H / 10);
  expect(hosts.group(A, name).state).toBe('LEADER');
});

slowTest('while a large heartbeat is unanswered, a host delays announcing newly won elections', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 300, balance: false });
  await hosts.elect();
  const heartbeats = () => hosts.sent(A, 'beats').filter(({ to }) => to === C);
  const regular = heartbeats().length;
  await hosts.until(() => heartbeats().length > regular);
  const before = heartbeats().length;
  hosts.network.treat((from, to, { type }) =>
    from === A && to === C && type === 'beats' ? { does: 'carry', replyMs: H / 4 } : null,
  );
  const names = leads(hosts.site(B).raft);
  for (const some of [names.slice(0, 60), names.slice(60, 61), names.slice(61, 62)]) {
    void Promise.allSettled(some.map((name) => hosts.group(B, name).resign(A)));
    await hosts.advance(0);
    await hosts.advance(1);
  }
  await hosts.advance(H / 2);
  expect(
    heartbeats()
      .slice(before)
      .map(({ request }) => (request as Beats).led.length),
  ).toEqual([60, 2]);
});

test.each([
  [1_000, 'all hosts are up', false],
  [2_500, 'another host is down', true],
])('a host sends up to %i concurrent requests to a responsive peer while %s', async (most, _, isAnyDown) => {
  const { outbox, messages, ask, receivedAt } = await busyOutbox(isAnyDown);
  await Promise.all(namesOf(2_500).map(ask));
  await receivedAt(0);
  for (const [, { requests }, answer] of messages)
    answer({ replies: requests.map(() => ({ ...peer(B), granted: true })) });
  expect(outbox.capacityAt(0)).toBe(most);
});

/** A stub RPC client that records requests and lets the test settle them. */
function stubRpcClient() {
  const sent: { to: string; request: RaftRequest; answered: (raw: unknown) => void }[] = [];
  const begin = (
    [to = '']: readonly string[],
    request: RaftRequest,
    answered: (raw: unknown) => void,
  ): void => {
    sent.push({ to, request, answered });
  };
  return { sent, requests: { begin } as unknown as RpcClient };
}

describe('requests queued for the same host', () => {
  const stubGroup = () => ({ name: 'g', isRunning: true, pendingRequests: 0 }) as unknown as GroupDriver;

  test('are sent together at the end of the event loop iteration, unless the host has stopped', async () => {
    const { sent, requests } = stubRpcClient();
    const driver = {
      options: { members: { ips: [A, B] }, transport: {}, timing: resolveTiming() },
      requests,
      isRunning: true,
      now: () => 1,
      onReplies: () => {},
    };
    const outbox = new Outbox('b:1', driver as unknown as HostDriver);
    for (const id of [1, 2]) outbox.put(stubGroup(), { type: 'peer', id });
    await settle();
    expect(sent.map(({ request }) => request.type === 'groups' && request.requests.length)).toEqual([2]);
    outbox.put(stubGroup(), { type: 'peer' });
    driver.isRunning = false;
    await settle();
    expect(sent).toHaveLength(1);
  });
});
