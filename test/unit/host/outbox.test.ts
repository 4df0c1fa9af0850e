import { RaftError } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { Beats, GroupRequests } from '../../../src/core/messages.js';
import { resolveTiming } from '../../../src/core/timing.js';
import type { RunningHost, Seat } from '../../../src/host/group-replica.js';
import { Outbox } from '../../../src/host/outbox.js';
import { A, B, C, H, HOLD, L, peer, settle } from '../node/virtual.js';
import { checkHosts, HostLab, leads, namesOf } from './lab.js';

checkHosts();

type Message = [string[], GroupRequests, (reply: unknown) => void, (error: RaftError) => void, number];

/** An outbox whose requests have 500 ms, with two messages under way. */
async function busy(isAnyGone = false) {
  const messages: Message[] = [];
  const clock = { ms: 0, now: () => clock.ms, afterMail: (run: () => void) => queueMicrotask(run) };
  const outbox = new Outbox(B, {
    isRunning: true,
    now: clock.now,
    answersCame: () => {},
    beats: { isGone: () => false, isAnyGone },
    options: { clock, timing: resolveTiming({ clockDrift: 0 }) },
    requests: { begin: (...message: Message) => messages.push(message) },
  } as unknown as RunningHost);
  const ask = async (name: string) => {
    const core = { self: { ...peer(A), state: 'CANDIDATE' }, state: { round: null } };
    const seat = { name, core, isRunning: true, letters: 0, deliver: () => {} } as unknown as Seat;
    outbox.put(seat, { type: 'vote', peer: peer(A) });
    await settle();
    return seat;
  };
  const beatAt = (ms: number) => {
    clock.ms = ms;
    outbox.atBeat();
    return settle();
  };
  await ask('first');
  await ask('second');
  const [, , answer, fail] = messages[0] as Message;
  const later = () =>
    messages.slice(2).map(([, { requests }, , , ms]) => `${requests.map(({ group }) => group)} in ${ms} ms`);
  return { outbox, messages, ask, beatAt, answer, fail, later };
}

describe('While two messages to a host are under way, further requests', () => {
  test('wait for an answer, and then share a message', async () => {
    const { ask, answer, later } = await busy();
    await ask('x');
    await ask('y');
    expect(later()).toEqual([]);
    answer({ replies: [{ ...peer(B), granted: true }] });
    await settle();
    expect(later()).toEqual(['x,y in 500 ms']);
  });

  test('leave with the next beat at the latest, and their wait is part of their time limit', async () => {
    const { ask, beatAt, later } = await busy();
    await ask('x');
    await beatAt(80);
    await ask('y');
    expect(later()).toEqual(['x in 420 ms', 'y in 500 ms']);
  });

  test('are not sent once their election is over', async () => {
    const { ask, beatAt, later } = await busy();
    const seat = await ask('x');
    await ask('y');
    seat.core.self.state = 'LEADER';
    await beatAt(0);
    expect(later()).toEqual(['y in 500 ms']);
    expect(seat.letters).toBe(0);
  });

  test('fail unsent if the process was paused beyond their time limit', async () => {
    const { ask, beatAt, later } = await busy();
    const seat = await ask('x');
    await beatAt(500);
    expect(later()).toEqual([]);
    expect(seat.letters).toBe(0);
  });
});

test.each([
  ['UNREACHABLE', 'only from the next beat on', ['y in 500 ms']],
  ['TIMEOUT', 'as before', ['x in 500 ms', 'y in 500 ms']],
] as const)('After %s a host is asked for votes %s', async (code, _, expected) => {
  const { ask, beatAt, fail, later } = await busy();
  fail(new RaftError(code, 'no answer'));
  await ask('x');
  await beatAt(100);
  await ask('y');
  expect(later()).toEqual(expected);
});

test('A host that is gone gets only the regular beats, however many groups are elected meanwhile', async () => {
  const hosts = new HostLab([A, B, C], { groups: 60 });
  await hosts.spread();
  hosts.network.treat((from, to) => (from === C || to === C ? { does: 'reject', cause: 'gone' } : null));
  const since = hosts.now;
  await hosts.advance(2 * L);
  expect(leads(hosts.site(A).raft).length).toBeGreaterThan(20);
  expect(hosts.sent(A, 'beats').filter(({ to, at }) => to === C && at > since)).toHaveLength((2 * L) / H);
});

test('Groups wait for room at a slow host, instead of standing for election before a dead one alone', async () => {
  const hosts = new HostLab([{ ip: A, priority: 9 }, { ip: B, priority: 0 }, C], { groups: 400 });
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
});

test('A host that answers no beats is asked neither for votes nor for its state', async () => {
  const hosts = new HostLab([A, B, C], { groups: 60 });
  await hosts.spread();
  hosts.network.treat((from, to) => (from === C || to === C ? { does: 'reject', cause: 'gone' } : null));
  const since = hosts.now;
  await hosts.advance(2 * L);
  expect(leads(hosts.site(A).raft).length + leads(hosts.site(B).raft).length).toBe(60);
  expect(hosts.sent(A, 'groups').filter(({ to, at }) => to === C && at > since)).toEqual([]);
});

test('A host that has missed two beats is still asked for its vote', async () => {
  const hosts = new HostLab([A, B, C], { groups: 6, balance: false });
  await hosts.elect();
  const [name = ''] = leads(hosts.site(B).raft);
  expect(leads(hosts.site(A).raft)).not.toEqual([]);
  hosts.network.treat((from, _to, { type }) =>
    from === A && type === 'beats' ? { does: 'reject', cause: 'reset' } : null,
  );
  const before = hosts.sent(A, 'beats').length;
  await hosts.until(() => hosts.sent(A, 'beats').length >= before + 4);
  await hosts.group(B, name).resign(A);
  await hosts.advance(H / 10);
  expect(hosts.group(A, name).state).toBe('LEADER');
});

test('Groups that are elected while a long list is under way get their first beat together, when it is answered', async () => {
  const hosts = new HostLab([A, B, C], { groups: 300, balance: false });
  await hosts.elect();
  const beats = () => hosts.sent(A, 'beats').filter(({ to }) => to === C);
  const regular = beats().length;
  await hosts.until(() => beats().length > regular);
  const before = beats().length;
  hosts.network.treat((from, to, { type }) =>
    from === A && to === C && type === 'beats' ? { does: 'carry', replyMs: H / 4 } : null,
  );
  const names = leads(hosts.site(B).raft);
  for (const some of [names.slice(0, 60), names.slice(60, 61), names.slice(61, 62)]) {
    await Promise.all(some.map((name) => hosts.group(B, name).resign(A)));
    await hosts.advance(1);
  }
  await hosts.advance(H / 2);
  expect(
    beats()
      .slice(before)
      .map(({ request }) => (request as Beats).led.length),
  ).toEqual([60, 2]);
});

test.each([
  [1_000, 'all hosts are there', false],
  [2_500, 'another one is gone', true],
])('A host that answers in time may get up to %i requests at once while %s', async (most, _, isAnyGone) => {
  const { outbox, messages, ask, beatAt } = await busy(isAnyGone);
  await Promise.all(namesOf(2_500).map(ask));
  await beatAt(0);
  for (const [, { requests }, answer] of messages)
    answer({ replies: requests.map(() => ({ ...peer(B), granted: true })) });
  expect(outbox.roomAt(0)).toBe(most);
});
