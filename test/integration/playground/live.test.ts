import { describe, expect, test } from 'vitest';
import { Live } from '../../../examples/playground/live.ts';
import { leaderOf, type Mode, type PeerView } from '../../../examples/playground/picture.ts';
import { NEW_RUN } from '../../../examples/playground/run.ts';

/** Returns a cluster with a leader. */
async function led(
  peers = 3,
  seed = NEW_RUN.seed,
): Promise<{ readonly live: Live; readonly leader: string }> {
  const live = new Live({ ...NEW_RUN, peers, seed });
  await live.goToFirstLeader();
  const leader = leaderOf(live.picture)?.ip ?? '';
  expect(leader).not.toBe('');
  return { live, leader };
}

/** Returns the leader that the page shows at each millisecond until `end`. */
async function leadersUntil(live: Live, end: number): Promise<string[]> {
  const leaders: string[] = [];
  while (live.now < end) {
    await live.goTo(live.now + 1);
    leaders.push(live.picture.peers.flatMap(({ ip, isLeader }) => (isLeader ? [ip] : [])).join(' '));
  }
  return leaders;
}

describe('a playground run', () => {
  test('produces the same events with any playback step size, even after a rewind', async () => {
    const { live, leader } = await led();
    await live.act('stop', leader);
    await live.goTo(live.now + 900);
    await live.act('cut', 'a-b');
    await live.goTo(live.now + 33.3);
    await live.act('go', leader);
    await live.goTo(3_000);
    const { fingerprint } = live.cluster;
    const { run } = live;
    expect(run.actions.map(({ verb }) => verb)).toEqual(['stop', 'cut', 'go']);

    await live.goTo(1_000);
    expect(live.cluster.fingerprint).not.toBe(fingerprint);
    await live.goTo(3_000);
    expect(live.cluster.fingerprint).toBe(fingerprint);

    const again = new Live(run);
    while (again.now < 3_000) await again.goTo(Math.min(3_000, again.now + 16.7));
    expect(again.cluster.fingerprint).toBe(fingerprint);

    const otherwise = new Live({ ...run, actions: run.actions.slice(1) });
    await otherwise.goTo(3_000);
    expect(otherwise.cluster.fingerprint).not.toBe(fingerprint);
  });

  test('keeps showing the current state until a rewind completes', async () => {
    const { live } = await led();
    await live.goTo(900);
    const { peers } = live.picture;
    const back = live.goTo(450);
    expect(live.picture.peers).toBe(peers);
    await back;
    expect(live.now).toBe(450);
  });

  test('discards later actions when the user rewinds and performs a new action', async () => {
    const live = new Live({ ...NEW_RUN, actions: [{ at: 900, verb: 'kill', target: 'a' }], until: 2_000 });
    await live.goTo(500);
    await live.act('kill', 'b');
    await live.goTo(1_500);
    expect(live.run.actions).toEqual([{ at: 500, verb: 'kill', target: 'b' }]);
    expect(live.picture.peers.map(({ mode }) => mode === 'down')).toEqual([false, true, false]);
  });

  test('steps forward to the next event, and back', async () => {
    const { live } = await led();
    const { now } = live;
    const { fingerprint } = live.cluster;
    await live.step();
    expect(live.now).toBeGreaterThan(now);
    expect(live.cluster.fingerprint).not.toBe(fingerprint);
    await live.goTo(now);
    expect(live.cluster.fingerprint).toBe(fingerprint);
    await live.back();
    expect(live.now).toBe(now - 10);
  });
});

describe('in the playground', () => {
  test("a paused leader's lease expires before a new leader is elected", async () => {
    const { live, leader } = await led();
    await live.act('stop', leader);
    const leaders = await leadersUntil(live, live.now + 2_000);
    const last = leaders.lastIndexOf(leader);
    const next = leaders.findIndex((ip) => ip !== '' && ip !== leader);
    expect(last).toBeGreaterThan(0);
    expect(next).toBeGreaterThan(last + 1);
    expect(leaders.every((ips) => ips.length <= 1)).toBe(true);
    expect(live.cluster.sim.state.violations).toEqual([]);
  });

  test("while the leader's lease is valid, a quorum refuses to vote for any other node", async () => {
    const { live, leader } = await led();
    await live.act('stop', leader);
    for (let looks = 0; looks < 300; looks++) {
      await live.goTo(live.now + 1);
      const { peers } = live.picture;
      const { leaseLeftMs = 0 } = leaderOf(live.picture) ?? {};
      const bound = peers.filter(({ boundTo, boundMs }) => boundTo === leader && boundMs >= leaseLeftMs);
      expect(leaseLeftMs).toBeGreaterThan(0);
      expect(bound.length + 1).toBeGreaterThanOrEqual(2);
    }
  });

  test('a killed node stays down until restarted', async () => {
    const { live, leader } = await led();
    const modeOfIt = (): string | undefined => live.picture.peers.find(({ ip }) => ip === leader)?.mode;
    await live.act('kill', leader);
    await live.goTo(live.now + 2_000);
    expect(modeOfIt()).toBe('down');
    expect(leaderOf(live.picture)?.ip).not.toBe(leader);
    await live.act('start', leader);
    await live.goTo(live.now + 1_000);
    expect(modeOfIt()).toBe('follower');
  });

  test('a partitioned leader is replaced, and becomes a follower when the partition heals', async () => {
    const { live, leader } = await led(5);
    await live.act('cut', leader);
    await live.goTo(live.now + 2_000);
    const next = leaderOf(live.picture)?.ip;
    expect(next).toMatch(/^[a-e]$/);
    expect(next).not.toBe(leader);
    await live.act('join', leader);
    await live.goTo(live.now + 500);
    expect(live.picture.peers.map((peer) => peer.leader)).toEqual(Array(5).fill(next));
  });

  test('resigning moves leadership without waiting for an election timeout', async () => {
    const { live, leader } = await led();
    await live.act('resign', leader);
    await live.goTo(live.now + 200);
    expect(leaderOf(live.picture)?.ip).not.toBe(leader);
    expect(leaderOf(live.picture)).not.toBeNull();
  });

  test('after the leader resigns, nodes in the new term are free to vote for another node', async () => {
    const { live, leader } = await led();
    await live.act('resign', leader);
    const isNext = (): boolean => live.picture.peers.some(({ mode }) => mode === 'candidate');
    while (!isNext()) await live.goTo(live.now + 1);
    while (leaderOf(live.picture) === null) {
      const next = live.picture.peers.filter(({ term }) => term === 2);
      expect(next.length).toBeGreaterThan(0);
      expect(next.map(({ boundTo }) => boundTo)).not.toContain(leader);
      await live.goTo(live.now + 1);
    }
  });

  test("a candidate's vote count grows, and stops changing when the candidate wins", async () => {
    // Try several seeds. Two votes can arrive between samples, so a single run may not show every vote count.
    const candidateVotes = new Set<number>();
    for (const seed of [1, 2, 3, 4]) {
      const { live, leader } = await led(5, seed);
      await live.act('kill', leader);
      const seen: PeerView[] = [];
      for (const end = live.now + 1_500; live.now < end; await live.goTo(live.now + 1))
        seen.push(...live.picture.peers.filter(({ ip }) => ip !== leader));
      const votesAs = (as: Mode): number[] => [
        ...new Set(seen.flatMap(({ mode, votes }) => (mode === as ? [votes] : []))),
      ];
      for (const votes of votesAs('candidate')) candidateVotes.add(votes);
      expect(votesAs('leads')).toHaveLength(1);
      expect(votesAs('leads')[0]).toBeGreaterThanOrEqual(3);
      expect(votesAs('elected')).toEqual(votesAs('leads'));
    }
    expect([...candidateVotes]).toEqual([1, 2]);
  });

  test('clearing one injected fault leaves overlapping faults active', async () => {
    const { live, leader } = await led();
    const follower = leader === 'a' ? 'b' : 'a';
    const link = `${leader}_${follower}`;
    for (const verb of ['cut', 'slow', 'lossy'] as const) {
      await live.act(verb, leader);
      await live.act(verb, link);
    }
    await live.act('join', leader);
    await live.act('fast', leader);
    await live.act('clean', link);
    const { picture } = live;
    const has = (fault: 'cut' | 'slow' | 'lossy'): readonly boolean[] => [
      picture.hasFault(fault, leader, follower),
      picture.hasFault(fault, follower, leader),
    ];
    expect([has('cut'), has('slow'), has('lossy')]).toEqual([
      [true, false],
      [true, false],
      [true, true],
    ]);
    await live.goTo(live.now + 1_000);
    const carried = live.picture.messages.filter(
      ({ from, to, sentAt }) => from === leader && to === follower && sentAt > picture.now,
    );
    expect(carried.length).toBeGreaterThan(0);
    expect(carried.every(({ lostAt }) => Number.isFinite(lostAt))).toBe(true);
  });

  test('a network link stays slow until both injected delays are removed', async () => {
    const { live, leader } = await led();
    const [one = '', other = ''] = ['a', 'b', 'c'].filter((ip) => ip !== leader);
    await live.act('slow', leader);
    await live.act('slow', `${leader}_${one}`);
    await live.act('fast', leader);
    const from = live.now;
    await live.goTo(from + 1_000);
    const slowest = (ip: string): number =>
      Math.max(
        ...live.picture.messages
          .filter((message) => message.from === leader && message.to === ip && message.sentAt >= from)
          .map(({ sentAt, arrivesAt }) => arrivesAt - sentAt),
      );
    expect(slowest(one)).toBeGreaterThan(30);
    expect(slowest(other)).toBeLessThan(21);
  });

  test('a dropped message never arrives, and a delayed message arrives 100 ms late', async () => {
    const { live, leader } = await led();
    const underWay = (): number[] =>
      live.picture.messages
        .filter(
          ({ from, sentAt, arrivesAt }) => from === leader && sentAt <= live.now && arrivesAt > live.now,
        )
        .map(({ number }) => number);
    while (underWay().length < 2) await live.goTo(live.now + 0.1);
    const [dropped = 0, delayed = 0] = underWay();
    const { arrivesAt = 0 } = live.picture.messages.find(({ number }) => number === delayed) ?? {};
    const { fingerprint } = live.cluster;
    await live.act('drop', String(dropped));
    await live.act('delay', String(delayed));
    expect(live.cluster.fingerprint).not.toBe(fingerprint);
    const after = live.picture.messages.filter(({ number }) => number === dropped || number === delayed);
    expect(after.map(({ lostAt }) => lostAt)).toEqual([live.now, Number.POSITIVE_INFINITY]);
    expect(after[1]?.arrivesAt).toBe(arrivesAt + 100);
    const answers = (): number =>
      live.picture.messages.filter(
        ({ to, kind, sentAt }) => to === leader && kind === 'yes' && sentAt > live.now - 60,
      ).length;
    await live.goTo(live.now + 60);
    expect(answers()).toBe(0);
    await live.goTo(arrivesAt + 100.1);
    expect(answers()).toBeGreaterThan(0);
  });
});
