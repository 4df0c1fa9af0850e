import { describe, expect, test } from 'vitest';
import { A, B, C, H, L, LATENCY, LEASE } from '../../support/constants.ts';
import { sweepOr } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads, type Site } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';

checkHosts();

/**
 * Creates a cluster with balanced leadership. Returns the cluster, host B, and the groups that host B leads.
 */
async function balancedHosts(
  groups = 6,
): Promise<{ readonly hosts: HostCluster; readonly site: Site; readonly led: readonly string[] }> {
  const hosts = new HostCluster([A, B, C], { groups });
  await hosts.spread();
  const site = hosts.site(B);
  return { hosts, site, led: leads(site.raft) };
}

/** Runs a job in each group that the given host leads, and returns the jobs' abort signals. */
async function signalsOf(
  hosts: HostCluster,
  { raft }: Site,
  led: readonly string[],
): Promise<readonly AbortSignal[]> {
  const signals: AbortSignal[] = [];
  for (const name of led) void raft.group(name).whileLeader(({ signal }) => void signals.push(signal));
  await hosts.advance(0);
  expect(signals.length).toBe(led.length);
  return signals;
}

describe('a host', () => {
  test('stops leading all groups as soon as a process pause has outlasted the lease', async () => {
    const { hosts, site, led } = await balancedHosts();
    const signals = await signalsOf(hosts, site, led);
    site.process.stall();
    await hosts.advance(LEASE - H - 2);
    expect(leads(site.raft)).toEqual(led);
    await hosts.advance(H + 2);
    for (const name of led) {
      const group = site.raft.group(name);
      expect([group.isLeader(), group.leader, group.fencingToken]).toEqual([false, null, null]);
    }
    expect(signals.every(({ aborted }) => aborted)).toBe(true);
  });

  test('stops leading all groups after a long system sleep, even though the monotonic clock stood still', async () => {
    const { hosts, site, led } = await balancedHosts();
    const signals = await signalsOf(hosts, site, led);
    site.process.suspend();
    await hosts.advance(LEASE);
    site.process.resume();
    expect(leads(site.raft)).toEqual([]);
    expect(signals.every(({ aborted }) => aborted)).toBe(true);
  });

  test('aborts the jobs of all groups at lease expiry if no peer responds', async () => {
    const { hosts, site, led } = await balancedHosts();
    const signals = await signalsOf(hosts, site, led);
    hosts.network.isolate(B);
    const from = hosts.now;
    await hosts.until(() => signals.every(({ aborted }) => aborted));
    expect(hosts.now - from).toBeGreaterThan(LEASE - H - 5);
    expect(hosts.now - from).toBeLessThanOrEqual(LEASE + 1);
    expect(leads(site.raft)).toEqual([]);
    await hosts.advance(1);
    expect(site.raft.groups.some(({ state }) => state === 'LEADER')).toBe(false);
  });

  test('stops leading all groups when partitioned, so no group ever has two leaders', async () => {
    const { hosts, site } = await balancedHosts(sweepOr(20, 6));
    hosts.network.isolate(B);
    for (let time = 0; time < 3 * L; time += 7) {
      await hosts.advance(7);
      for (const name of hosts.names) expect(hosts.leadersOf(name).length).toBeLessThan(2);
    }
    expect(leads(site.raft)).toEqual([]);
    expect(hosts.names.every((name) => hosts.leadersOf(name).length === 1)).toBe(true);
  });
});

describe('heartbeat replies that arrive after lease expiry', () => {
  test.each(['stalled', 'suspended'] as const)(
    'do not revive the lease after the host was %s',
    async (how) => {
      const { hosts, site, led } = await balancedHosts();
      let isSlow = true;
      hosts.network.treat((from, _, { type }) =>
        from === B && type === 'beats' && isSlow ? { does: 'carry', replyMs: 20 } : null,
      );
      // Heartbeats have just been sent, and the replies are in flight.
      await hosts.until(() => hosts.sent(B, 'beats').at(-1)!.at === hosts.now);
      await hosts.advance(2);
      const terms = led.map((name) => site.raft.group(name).term);
      if (how === 'stalled') site.process.stall();
      else site.process.suspend();
      await hosts.advance(LEASE + 1);
      isSlow = false;
      site.process.resume();
      for (let time = 0; time < 50; time++) {
        await hosts.advance(1);
        for (const [at, name] of led.entries()) {
          const group = site.raft.group(name);
          expect(group.isLeader() && group.term === terms[at]).toBe(false);
        }
      }
    },
  );

  test('do not revive the lease after a forward wall clock jump', async () => {
    const { hosts, site, led } = await balancedHosts();
    hosts.network.isolate(A);
    hosts.network.treat((from, to, { type }) =>
      from === B && to === C && type === 'beats' ? { does: 'carry', replyMs: 20 } : null,
    );
    await hosts.advance(50);
    // Make the wall clock jump while host C's reply to the latest heartbeat is in flight.
    await hosts.until(() => hosts.sent(B, 'beats').at(-1)!.at === hosts.now);
    await hosts.advance(2);
    expect(hosts.network.answered.at(-1)).toMatchObject({ from: C, to: B, at: hosts.now - LATENCY });
    expect(leads(site.raft)).toEqual(led);
    const from = site.events.length;
    site.process.stepWall(2 * L);
    const sent = hosts.sent(B, 'beats').length;
    await hosts.advance(H);
    expect(leads(site.raft)).toEqual([]);
    const lost = site.events.slice(from).filter((event) => event.includes('leaderLost'));
    expect(lost.map((event) => event.split(' ')[0]).toSorted()).toEqual([...led].toSorted());
    expect(hosts.sent(B, 'beats').slice(sent)).toEqual([]);
    expect(site.raft.groups.some(({ state }) => state === 'LEADER')).toBe(false);
  });
});

test('if the first heartbeat replies arrive too late, a new leader gets a lease from the next reply', async () => {
  const clockDrift = 0.4;
  const leaseMs = (L * (1 - clockDrift)) / (1 + clockDrift);
  const hosts = new HostCluster([A, B, C], { groups: 1, clockDrift });
  const asked = new Set<string>();
  const slow = hosts.network.treat((_, to, { type }) => {
    if (type !== 'beats') return null;
    if (asked.has(to)) return LOSE;
    asked.add(to);
    return { does: 'carry', replyMs: leaseMs };
  });
  await hosts.start();
  await hosts.until(() => asked.size === 2);
  await hosts.advance(leaseMs + 2 * LATENCY);
  slow();
  const elected = hosts.sites.filter(({ raft }) => raft.group('g0').state === 'LEADER');
  expect(elected.map(({ events }) => events)).toEqual([[]]);
  const [{ ip, events }] = elected as [Site];
  const beats = hosts.sent(ip, 'beats').length;
  await hosts.until(() => hosts.sent(ip, 'beats').length > beats);
  await hosts.advance(2 * LATENCY);
  expect(events).toEqual([`g0 makeLeader ${ip} 1`]);
});

test('a backward wall clock jump does not end a lease', async () => {
  const { hosts, site, led } = await balancedHosts();
  site.process.stepWall(-10 * L);
  await hosts.advance(2 * L);
  expect(leads(site.raft)).toEqual(led);
});

test('after the wall clock jumps forward, a host can still lead newly opened groups', async () => {
  const { hosts, site } = await balancedHosts();
  site.process.stepWall(10 * L);
  await hosts.advance(5 * L);
  await hosts.until(() => hosts.isLed() && hosts.isEven(), 20 * L);
  expect(leads(site.raft).length).toBe(2);
  for (const { raft } of hosts.sites) raft.group('late', { bootstrap: true });
  await hosts.until(() => hosts.sites.every(({ raft }) => raft.group('late').leader !== null));
  const { leader } = hosts.rolesOf('late');
  if (leader !== site) void leader.raft.group('late').resign(B);
  await hosts.until(() => site.raft.group('late').isLeader());
  await hosts.advance(L / 2);
  expect(site.raft.group('late').isLeader()).toBe(true);
});

test('leadership survives one lost heartbeat or reply', async () => {
  const { hosts } = await balancedHosts();
  const events = hosts.sites.map((site) => site.events.length);
  const counts = new Map<string, number>();
  hosts.network.treat((from, to, { type }) => {
    if (type !== 'beats') return null;
    const count = (counts.get(from + to) ?? 0) + 1;
    counts.set(from + to, count);
    if (count % 3 === 0) return LOSE;
    return count % 3 === 1 ? { does: 'loseReply' } : null;
  });
  await hosts.advance(5 * L);
  expect(hosts.sites.map((site) => site.events.length)).toEqual(events);
});

test('duplicated heartbeats and delayed replies do not cost a host its leadership', async () => {
  const { hosts, led } = await balancedHosts();
  let count = 0;
  hosts.network.treat((_, __, { type }) => {
    if (type !== 'beats') return null;
    count++;
    return { does: 'carry', times: 1 + (count % 3), replyMs: count % 2 === 0 ? 1 : H + 20 };
  });
  await hosts.advance(5 * L);
  expect(leads(hosts.site(B).raft)).toEqual(led);
});

test('leadership survives a process pause that is shorter than the remaining lease', async () => {
  const { hosts, site } = await balancedHosts();
  const events = hosts.sites.map((one) => one.events.length);
  for (let time = 0; time < 15; time++) {
    await hosts.advance(L + 37);
    // Stall just after a heartbeat is sent. The replies stay unread, so the lease is still based on the
    // previous heartbeat.
    await hosts.until(() => hosts.sent(B, 'beats').at(-1)?.at === hosts.now);
    site.process.stall();
    await hosts.advance(L / 2 - 20);
    site.process.resume();
  }
  await hosts.advance(L);
  expect(hosts.sites.map((one) => one.events.length)).toEqual(events);
});
