import { describe, expect, test } from 'vitest';
import { A, B, C, H, IN_USE, L } from '../../support/constants.ts';
import { outcome, settle } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads, type Site } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { vote } from '../../support/virtual/requests.ts';

checkHosts();

/** Returns every host except `site`. */
function others(hosts: HostCluster, site: Site): readonly Site[] {
  return hosts.sites.filter((other) => other !== site);
}

describe('RaftHost.stop()', () => {
  slowTest("distributes the host's groups over its peers before shutting down", async () => {
    const hosts = new HostCluster([A, B, C], { groups: 30, balance: false });
    await hosts.elect();
    const site = hosts.sites.find(({ raft }) => leads(raft).length > 0)!;
    const rest = others(hosts, site);
    const before = rest.map(({ raft }) => leads(raft).length);
    const from = hosts.now;
    await hosts.stop(site);
    await hosts.until(() => rest.reduce((sum, { raft }) => sum + leads(raft).length, 0) === 30);
    expect(hosts.now - from).toBeLessThan(H);
    const [one = 0, two = 0] = rest.map(({ raft }, at) => leads(raft).length - before[at]!);
    expect(Math.abs(one - two)).toBeLessThanOrEqual(1);
    expect(rest.flatMap(({ errors }) => errors)).toEqual([]);
  });

  test('settles the pending whileLeader() and waitForLeader() calls of every group', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    await hosts.spread();
    const { leader } = hosts.rolesOf('g0');
    const signals: AbortSignal[] = [];
    const running = leader.raft.groups.map((group) =>
      group.whileLeader(({ signal }) => void signals.push(signal)),
    );
    const alone = leader.raft.group('alone');
    const waiting = alone.waitForLeader();
    waiting.catch(() => {});
    await hosts.advance(0);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await hosts.stop(leader);
    expect(await outcome(Promise.all(running))).toBe('resolved');
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    await expect(waiting).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });

  test('rejects pending elect() calls, and aborts the signals that elect() returned', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    await hosts.spread();
    const { leader, others } = hosts.rolesOf('g0');
    const group = leader.raft.group('g0');
    const { signal, fencingToken } = await group.elect();
    expect([signal.aborted, fencingToken]).toEqual([false, group.fencingToken]);
    const waiting = others[0].raft.group('g0').elect();
    expect(await outcome(waiting)).toBe('pending');
    await hosts.stop(others[0]);
    await expect(waiting).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    await hosts.stop(leader);
    expect(signal.aborted).toBe(true);
  });

  slowTest('clears all timers, closes the store and stops sending messages', async () => {
    const hosts = new HostCluster();
    await hosts.spread();
    const site = hosts.site(A);
    await hosts.stop(site);
    expect([site.process.timers, site.store.isOpen, site.transport.isServing]).toEqual([0, false, false]);
    expect(leads(site.raft)).toEqual([]);
    expect(site.raft.groups.map(({ term, state, leader }) => [term, state, leader])).toEqual(
      hosts.names.map(() => [0, 'FOLLOWER', null]),
    );
    const from = hosts.network.sent.length;
    await hosts.advance(2 * L);
    expect(hosts.network.sent.slice(from).filter((sent) => sent.from === A)).toEqual([]);
  });

  slowTest('does not wait for groups that cannot elect a leader', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 3 });
    const site = hosts.site(A);
    for (let at = 0; at < 300; at++) site.raft.group(`only here ${at}`);
    for (let at = 0; at < 300; at++) site.store.states.set(`only here ${at}`, IN_USE);
    await hosts.start();
    await hosts.until(() => hosts.names.every((name) => hosts.leadersOf(name).length === 1));
    await hosts.until(() => leads(site.raft).length > 0, 20 * L);
    hosts.network.treat((_, __, { type }) => (type === 'groups' ? { does: 'carry', replyMs: L / 4 } : null));
    const from = hosts.now;
    await hosts.stop(site);
    expect(hosts.now - from).toBeLessThanOrEqual(L);
  });

  slowTest(
    'finishes within one election timeout even if groups keep sending requests to a stopped host',
    async () => {
      const hosts = new HostCluster();
      await hosts.spread();
      const [site, gone] = [hosts.site(A), hosts.site(C)];
      await hosts.stop(gone);
      for (let at = 0; at < 2_000; at++) site.raft.group(`only here ${at}`);
      await hosts.advance(2 * L);
      expect(leads(site.raft)).not.toEqual([]);
      const from = hosts.now;
      await hosts.stop(site);
      expect(hosts.now - from).toBeLessThanOrEqual(L);
    },
  );

  slowTest('is idempotent, is safe before start(), and allows a restart', async () => {
    const hosts = new HostCluster();
    await hosts.site(A).raft.stop();
    await hosts.spread();
    const site = hosts.site(A);
    await Promise.all([hosts.stop(site), hosts.stop(site)]);
    await site.raft.start();
    await site.raft.start();
    await hosts.until(() => hosts.isLed() && hosts.isEven(), 20 * L);
    expect(site.transport.starts).toBe(2);
  });
});

describe('with leadership balancing', () => {
  test('a restarted host regains its share of groups once it has been up for two election timeouts', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 40 });
    await hosts.spread();
    const site = hosts.site(A);
    await hosts.stop(site);
    await hosts.until(() => hosts.isEven(others(hosts, site)), 20 * L);
    await site.raft.start();
    const from = hosts.now;
    await hosts.advance(1.9 * L);
    expect(leads(site.raft)).toEqual([]);
    await hosts.until(() => hosts.isEven(), 20 * L);
    expect(hosts.now - from).toBeLessThan(6 * L);
  });

  slowTest(
    'a restarted host regains its share of groups even if many other groups lack a quorum',
    async () => {
      const hosts = new HostCluster([A, B, C], { groups: 40 });
      for (const { ip, raft, store } of hosts.sites) {
        for (let at = 0; at < 300; at++) {
          store.states.set(`only ${ip} ${at}`, IN_USE);
          raft.group(`only ${ip} ${at}`);
        }
      }
      await hosts.start();
      const site = hosts.site(A);
      await hosts.until(() => hosts.isEven(), 20 * L);
      await hosts.stop(site);
      await hosts.until(() => hosts.isEven(others(hosts, site)), 20 * L);
      await site.raft.start();
      const from = hosts.now;
      await hosts.until(() => hosts.isEven(), 20 * L);
      expect(hosts.now - from).toBeLessThan(8 * L);
    },
  );

  slowTest('transfers stop once the groups are evenly spread', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 40 });
    await hosts.spread();
    const events = hosts.sites.map((site) => site.events.length);
    await hosts.advance(20 * L);
    expect(hosts.sites.map((site) => site.events.length)).toEqual(events);
  });
});

slowTest('all groups of a crashed host fail over within two election timeouts', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 200 });
  await hosts.spread();
  const site = hosts.site(A);
  hosts.network.isolate(A);
  const rest = others(hosts, site);
  const took = await hosts.until(() => rest.reduce((sum, { raft }) => sum + leads(raft).length, 0) === 200);
  expect(took).toBeLessThan(2 * L);
  expect(leads(site.raft)).toEqual([]);
});

describe('when a write to the store fails', () => {
  slowTest('the host stops and reports STORE_FAILED once', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 30 });
    await hosts.spread();
    const { leader: site } = hosts.rolesOf('g0');
    const signals: AbortSignal[] = [];
    const running = site.raft.group('g0').whileLeader(({ signal }) => void signals.push(signal));
    const rejected = expect(running).rejects.toMatchObject({ code: 'STORE_FAILED' });
    await hosts.advance(0);
    site.store.saveFault = new Error('the disk is full');
    for (const other of others(hosts, site))
      for (const name of leads(other.raft))
        other.raft
          .group(name)
          .resign(site.ip)
          .catch(() => {});
    await hosts.until(() => site.errors.length > 0);
    expect(leads(site.raft)).toEqual([]);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    await hosts.advance(2 * L);
    expect(site.errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
    expect([site.store.isOpen, site.transport.isServing, site.process.timers]).toEqual([false, false, 0]);
    await rejected;
    await expect(site.raft.group('g1').whileLeader(() => {})).rejects.toBe(site.errors[0]);
    await hosts.until(() => hosts.isLed(others(hosts, site)));
  });

  test('the host can be restarted once the store works again', async () => {
    const hosts = new HostCluster();
    await hosts.site(A).raft.start();
    hosts.site(A).store.saveFault = new Error('the disk is full');
    await Promise.all([hosts.site(B).raft.start(), hosts.site(C).raft.start()]);
    await hosts.until(() => hosts.site(A).errors.length > 0);
    await hosts.advance(0);
    hosts.site(A).store.saveFault = null;
    await hosts.site(A).raft.start();
    await hosts.until(() => hosts.isLed());
    expect(hosts.site(A).raft.metrics()).toMatchObject({ isRunning: true, leaderless: 0 });
    expect(hosts.site(A).errors.map(({ code }) => code)).toEqual(['STORE_FAILED']);
  });

  test('the host drops the messages that were waiting for that write', async () => {
    const hosts = new HostCluster([A, B, C], { groups: 30 });
    await hosts.site(A).raft.start();
    const site = hosts.site(A);
    site.store.hangs = true;
    await Promise.all([hosts.site(B).raft.start(), hosts.site(C).raft.start()]);
    await hosts.until(() => site.store.writes.length > 0);
    const from = hosts.sent(A, 'groups').length + hosts.sent(A, 'beats').length;
    site.store.fail(new Error('gone'));
    await hosts.advance(3 * L);
    expect(hosts.sent(A, 'groups').length + hosts.sent(A, 'beats').length).toBe(from);
    expect(site.process.timers).toBe(0);
  });
});

test('a save that is still queued when the host stops is never written', async () => {
  const hosts = new HostCluster([A, B, C], { groups: 1 });
  hosts.site(A).store.hangs = true;
  const [site] = hosts.sites as [Site];
  site.raft.group('g1');
  site.store.states.set('g1', IN_USE);
  await site.raft.start();
  await hosts.advance(L);
  const first = hosts.ask(A, 'g0', vote(B, 1));
  await settle();
  const second = hosts.ask(A, 'g1', vote(B, 1));
  await settle();
  await site.raft.stop();
  site.store.release();
  expect(await Promise.all([first, second])).toMatchObject([
    { code: 'NOT_RUNNING' },
    { code: 'NOT_RUNNING' },
  ]);
  expect(site.store.writes.map((states) => [...states.keys()])).toEqual([['g0']]);
});

describe('RaftHost.start()', () => {
  test.each(['store', 'transport'] as const)('can be retried after the %s fails to start', async (what) => {
    const hosts = new HostCluster();
    const site = hosts.site(A);
    const cause = new Error('no');
    if (what === 'store') site.store.openFault = cause;
    else site.transport.startFault = { how: 'reject', cause };
    const waiting = site.raft.group('g0').waitForLeader();
    await expect(site.raft.start()).rejects.toBe(cause);
    expect([site.store.isOpen, site.process.timers, site.raft.group('g0').term]).toEqual([false, 0, 0]);
    await expect(site.raft.group('g0').resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    site.store.openFault = null;
    site.transport.startFault = null;
    await hosts.elect();
    expect((await waiting).ip).toBe(site.raft.group('g0').leader?.ip);
  });
});

describe('RaftGroup.resign()', () => {
  test('transfers one group to the requested host without affecting other groups', async () => {
    const hosts = new HostCluster([A, B, C], { balance: false });
    await hosts.elect();
    const { leader, others } = hosts.rolesOf('g0');
    const before = hosts.names.slice(1).map((name) => hosts.leadersOf(name));
    const resigned = hosts.group(leader.ip).resign(others[1].ip);
    expect(hosts.group(leader.ip).isLeader()).toBe(false);
    await hosts.until(() => hosts.leadersOf('g0')[0] === others[1].ip, H);
    expect(await resigned).toBe(others[1].ip);
    expect(hosts.names.slice(1).map((name) => hosts.leadersOf(name))).toEqual(before);
  });

  test('rejects if the caller is a follower, the target is ineligible, or the host is stopped', async () => {
    const hosts = new HostCluster();
    await hosts.elect();
    const { leader, others } = hosts.rolesOf('g0');
    await expect(hosts.group(others[0].ip).resign()).rejects.toMatchObject({ code: 'NOT_LEADER' });
    await expect(hosts.group(leader.ip).resign('x:1')).rejects.toMatchObject({ code: 'BAD_TARGET' });
    expect(hosts.group(leader.ip).isLeader()).toBe(true);
    await hosts.stop(leader);
    await expect(hosts.group(leader.ip).resign()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });
});

test("a group's leadership events are emitted on both the group and the host", async () => {
  const hosts = new HostCluster([A, B, C], { groups: 2 });
  const groupEvents: string[] = [];
  for (const group of hosts.site(A).raft.groups) {
    group.on(
      'makeLeader',
      ({ leader, term }) => void groupEvents.push(`${group.name} makeLeader ${leader.ip} ${term}`),
    );
    group.on(
      'leaderLost',
      ({ leader, term }) => void groupEvents.push(`${group.name} leaderLost ${leader.ip} ${term}`),
    );
  }
  await hosts.spread();
  hosts.network.treat(() => LOSE);
  await hosts.advance(2 * L);
  expect(groupEvents).toEqual(hosts.site(A).events);
  for (const name of hosts.names) {
    const own = groupEvents
      .filter((event) => event.startsWith(`${name} `))
      .map((event) => event.split(' ')[1]);
    expect(own).toEqual(own.map((_, at) => (at % 2 === 0 ? 'makeLeader' : 'leaderLost')));
    expect(own.length).toBeGreaterThan(0);
  }
});

describe('when a host leaves and reopens a group during start()', () => {
  test.each([false, true])(
    'only the job registered after the reopening runs (restart: %s)',
    async (isRestart) => {
      const hosts = new HostCluster([A], { groups: 0 });
      const { raft } = hosts.sites[0]!;
      if (isRestart) await raft.start();
      const runs: string[] = [];
      const group = raft.group('tenant');
      if (isRestart) void raft.stop();
      void raft.start();
      const before = group.whileLeader(() => runs.push('before'));
      const waiting = group.elect().catch(({ code }) => code);
      void group.leave();
      void raft.group('tenant').whileLeader(() => runs.push('after'));
      await hosts.advance(3 * L);
      expect([runs, await outcome(before), await outcome(waiting)]).toEqual([
        ['after'],
        'resolved',
        'resolved',
      ]);
      expect(await waiting).toBe('NOT_RUNNING');
    },
  );
});
