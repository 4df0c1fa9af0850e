import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type PlannedTransfer, planTransfers } from '../../../src/host/balance.ts';
import type { GroupDriver } from '../../../src/host/group-driver.ts';
import { RemoteFollower } from '../../../src/host/heartbeats/remote-follower.ts';
import { A, B, C, H, L } from '../../support/constants.ts';
import { SEED } from '../../support/messages.ts';
import { slowTest } from '../../support/sweeps.ts';
import { checkHosts, HostCluster, leads } from '../../support/virtual/host-cluster.ts';
import { LOSE } from '../../support/virtual/network.ts';

checkHosts();

const IPS = ['a:1', 'b:1', 'c:1', 'd:1', 'e:1', 'f:1', 'g:1'];

interface HostLoad {
  readonly priority?: number;
  readonly count: number;
  /** Whether the host has been responsive for long enough to receive transfers. @default true */
  readonly isStable?: boolean;
}

/** Returns the leadership transfers planned by `hosts[at]`, given how many groups each host leads. */
function transfersOf(hosts: readonly HostLoad[], at: number): readonly PlannedTransfer[] {
  const able = hosts.map(({ priority = 1 }, host) => ({ ip: IPS[host]!, priority, observer: false }));
  const steady = able.filter((_, host) => host !== at && hosts[host]!.isStable !== false);
  return planTransfers({
    ip: IPS[at]!,
    able: able.filter(({ priority }) => priority > 0),
    steady: steady.map(({ ip }) => new RemoteFollower(ip)),
    counts: new Map(hosts.map(({ count }, host) => [IPS[host]!, count])),
    led: Array.from({ length: hosts[at]!.count }, () => ({ isSaving: false }) as unknown as GroupDriver),
  });
}

/** Computes how many groups each host leads after all hosts have executed their plans concurrently. */
function afterTransfers(hosts: readonly HostLoad[]): readonly HostLoad[] {
  const counts = hosts.map(({ count }) => count);
  for (const at of hosts.keys()) {
    for (const { to } of transfersOf(hosts, at)) {
      counts[at]!--;
      counts[IPS.indexOf(to)]!++;
    }
  }
  return hosts.map((host, at) => ({ ...host, count: counts[at]! }));
}

const counts = (hosts: readonly HostLoad[]) => hosts.map(({ count }) => count);
const leading = (...each: readonly number[]): readonly HostLoad[] => each.map((count) => ({ count }));

describe('the leadership balancer', () => {
  test('spreads groups evenly even when all hosts transfer groups at the same time', async () => {
    const hosts = fc.array(fc.nat(60), { minLength: 1, maxLength: IPS.length });
    await fc.assert(
      fc.property(hosts, (each) => {
        const share = each.reduce((sum, count) => sum + count, 0) / each.length;
        const after = counts(afterTransfers(leading(...each)));
        expect(Math.max(...after)).toBeLessThanOrEqual(Math.ceil(share));
        expect(Math.min(...after)).toBeGreaterThanOrEqual(Math.floor(share));
      }),
      { seed: SEED, examples: [[[4, 4, 4, 4, 2]], [[5, 5, 0]], [[60]], [[60, 0, 0, 0, 0, 0, 0]]] },
    );
  });

  test('moves as few groups as possible', async () => {
    const hosts = fc.array(fc.nat(60), { minLength: 1, maxLength: IPS.length });
    await fc.assert(
      fc.property(hosts, (each) => {
        const all = leading(...each);
        const after = afterTransfers(all);
        const share = each.reduce((sum, count) => sum + count, 0) / each.length;
        const above = each.reduce((sum, count) => sum + Math.max(0, count - Math.ceil(share)), 0);
        const below = each.reduce((sum, count) => sum + Math.max(0, Math.floor(share) - count), 0);
        const done = all.flatMap((_, at) => transfersOf(all, at)).length;
        expect(done).toBe(Math.max(above, below));
        expect(counts(afterTransfers(after))).toEqual(counts(after));
      }),
      { seed: SEED },
    );
  });

  test('transfers at most 100 groups at a time', () => {
    let hosts = leading(900, 0, 0);
    expect(transfersOf(hosts, 0).length).toBe(100);
    for (let round = 0; round < 6; round++) hosts = afterTransfers(hosts);
    expect(counts(hosts)).toEqual([300, 300, 300]);
  });

  test('moves all groups to the available hosts with the highest priority', () => {
    const hosts = [
      { priority: 1, count: 6 },
      { priority: 5, count: 0 },
      { priority: 5, count: 2 },
      { priority: 9, count: 0, isStable: false },
    ];
    expect(counts(afterTransfers(hosts))).toEqual([0, 4, 4, 0]);
  });

  test('does not move groups to a lower-priority host, even if that host leads no groups', () => {
    expect(
      counts(
        afterTransfers([
          { priority: 1, count: 0 },
          { priority: 2, count: 7 },
        ]),
      ),
    ).toEqual([0, 7]);
  });

  test('never moves groups to a host with priority 0', () => {
    expect(counts(afterTransfers([{ count: 9 }, { priority: 0, count: 0 }, { count: 0 }]))).toEqual([
      5, 0, 4,
    ]);
  });

  test('moves groups only to hosts that have been responsive for long enough', () => {
    expect(counts(afterTransfers([{ count: 9 }, { count: 0, isStable: false }, { count: 1 }]))).toEqual([
      5, 0, 5,
    ]);
    expect(transfersOf([{ count: 9 }, { count: 0, isStable: false }], 0)).toEqual([]);
  });

  test('skips a group if it is being saved, or if a peer has not yet acknowledged its leader', () => {
    const steady = [new RemoteFollower(B)];
    const led = Array.from(
      { length: 4 },
      (_, at) => ({ name: `g${at}`, isSaving: at === 0 }) as unknown as GroupDriver,
    );
    steady[0]!.unconfirmed.add(led[1]!);
    const able = [A, B].map((ip) => ({ ip, priority: 1, observer: false }));
    const made = planTransfers({ ip: A, able, steady, counts: new Map([[A, 4]]), led });
    expect(made).toEqual([
      { groupDriver: led[2], to: B },
      { groupDriver: led[3], to: B },
    ]);
  });
});

describe('leadership balancing', () => {
  const options = { groups: 12 };

  test('moves all groups to the hosts with the highest priority, and none to a host with priority 0', async () => {
    const members = [
      { ip: A, priority: 5 },
      { ip: B, priority: 5 },
      { ip: C, priority: 0 },
    ];
    const hosts = new HostCluster(members, options);
    await hosts.elect();
    await hosts.until(() => hosts.sites.map(({ raft }) => leads(raft).length).join() === '6,6,0', 20 * L);
    expect(hosts.site(A).events.some((event) => event.includes(`makeLeader ${C}`))).toBe(false);
  });

  slowTest('gives no groups to an observer', async () => {
    const hosts = new HostCluster([A, B, { ip: C, observer: true }], options);
    await hosts.spread().catch(() => {});
    expect(hosts.isLed()).toBe(true);
    expect(hosts.sites.map(({ raft }) => leads(raft).length)).toEqual([6, 6, 0]);
  });

  slowTest('is disabled by `balance: false`', async () => {
    const hosts = new HostCluster([A, B, C], { ...options, balance: false });
    await hosts.site(A).raft.start();
    await hosts.site(B).raft.start();
    await hosts.until(() => hosts.isLed([hosts.site(A), hosts.site(B)]));
    await hosts.site(C).raft.start();
    await hosts.advance(10 * L);
    expect(leads(hosts.site(C).raft)).toEqual([]);
  });

  slowTest('does not transfer groups to a host that misses heartbeats', async () => {
    const hosts = new HostCluster([A, B, C], options);
    await hosts.site(A).raft.start();
    await hosts.site(B).raft.start();
    await hosts.until(() => hosts.isLed([hosts.site(A), hosts.site(B)]));
    let beats = 0;
    const heal = hosts.network.treat((_, to, { type }) => {
      if (to !== C || type !== 'beats') return null;
      beats++;
      return Math.floor(hosts.now / H) % 15 === 0 ? LOSE : null;
    });
    await hosts.site(C).raft.start();
    await hosts.advance(10 * L);
    expect(beats).toBeGreaterThan(100);
    expect(leads(hosts.site(C).raft)).toEqual([]);
    heal();
    await hosts.until(() => hosts.isEven(), 10 * L);
  });
});
