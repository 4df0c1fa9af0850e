import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { slowTest } from '../../support/sweeps.ts';
import { LOSE } from '../../support/virtual/network.ts';
import { PREFERS_A, Workload, type WorkloadOptions } from '../../support/virtual/workload.ts';

forbidUnhandledRejections();

const form = (options: Partial<WorkloadOptions> = {}) => new Workload({ kind: 'hosts', ...options }).form();

/** Makes `A` unable to send until the others have offered it groups twice. Returns the repair. */
async function mute(it: Workload) {
  const repair = it.network.treat((from) => (from === A ? LOSE : null));
  await it.world.advance(25 * L);
  return repair;
}

/** Restarts a host after one timeout, and returns the time from then until the shares are even. */
async function restart(it: Workload, ip: string, end: 'stop' | 'crash') {
  await it[end](ip);
  await it.world.advance(L);
  it.start(ip);
  return it.until(() => it.isBalanced, 140 * L);
}

describe('a suspect host', () => {
  slowTest('does not keep the other hosts from sharing the groups, even if it is preferred', async () => {
    const it = await form({ priorities: PREFERS_A });
    await mute(it);
    await it.stop(C);
    it.start(C);
    // The restarted host must first find out by itself that `A` is suspect.
    await it.world.advance(30 * L);
    expect(it.shares).toEqual([0, 6, 6]);
    expect((await it.measure(5 * L)).restartsPerJob).toBe(0);
  });

  slowTest('gets its share at once if a restart repairs it', async () => {
    const it = await form();
    const repair = await mute(it);
    repair();
    expect(await restart(it, A, 'stop')).toBeLessThan(5 * L);
  });

  slowTest('is not excused by hosts that hand groups to each other while it is down', async () => {
    const it = await form();
    await restart(it, A, 'crash');
    await it.world.advance(L);
    it.crash(A);
    await it.world.advance(0.6 * L);
    for (const [from, to] of [
      [B, C],
      [C, B],
    ] as const) {
      const group = it.host(from).groups.find((each) => each.isLeader())!;
      await it.world.settle(group.resign(to), L);
    }
    await it.world.advance(L);
    it.start(A);
    expect(await it.until(() => it.isBalanced, 140 * L)).toBeGreaterThan(8 * L);
  });

  slowTest('still votes and wins elections after another host has crashed', async () => {
    const it = await form({ priorities: PREFERS_A });
    const repair = await mute(it);
    repair();
    await it.world.advance(3 * L);
    expect(it.shares).toEqual([0, 6, 6]);
    it.crash(B);
    await it.until(() => it.shares[0]! + it.shares[2]! === 12, 4 * L);
    expect(it.shares[0]).toBeGreaterThan(0);
  });

  slowTest('still receives a group that is resigned to it by name', async () => {
    const it = await form({ groups: 1, priorities: PREFERS_A });
    await restart(it, A, 'crash');
    await it.world.advance(L);
    it.crash(A);
    await it.world.advance(4 * L);
    it.start(A);
    await it.world.advance(5 * L);
    expect(it.shares[0]).toBe(0);
    const group = it.host(it.shares[1] ? B : C).group('g0');
    await it.world.settle(group.resign(A), L);
    expect(await it.until(() => it.shares[0] === 1, L)).toBeLessThan(L / 10);
  });
});

describe('a healthy host', () => {
  test('gets its share back after each graceful restart, but waits after a second crash', async () => {
    const it = await form();
    for (const end of ['stop', 'stop', 'crash'] as const) {
      expect(await restart(it, A, end)).toBeLessThan(5 * L);
      await it.world.advance(L);
    }
    expect(await restart(it, A, 'crash')).toBeGreaterThan(8 * L);
  });

  slowTest('is not blamed by a host whose own network has failed repeatedly', async () => {
    const it = await form({ priorities: PREFERS_A });
    for (let outage = 0; outage < 4; outage++) {
      const repair = it.network.isolate(B);
      await it.world.advance(2 * L);
      repair();
      await it.world.advance(3 * L);
    }
    expect(await restart(it, A, 'stop')).toBeLessThan(5 * L);
  });

  slowTest('gets its share back soon after each outage, if the hosts take turns', async () => {
    const it = await form();
    for (const ip of [A, B, C, A, B, C, A, B, C]) {
      const repair = it.network.isolate(ip);
      await it.world.advance(3 * L);
      repair();
      expect(await it.until(() => it.isBalanced, 140 * L)).toBeLessThan(8 * L);
      await it.world.advance(3 * L);
    }
  });

  slowTest('receives many groups in quick batches', async () => {
    const it = await form({ groups: 450, priorities: PREFERS_A });
    await it.stop(A);
    await it.world.advance(L);
    it.start(A);
    await it.until(() => it.shares[0]! > 0, 5 * L);
    expect(await it.until(() => it.isBalanced, 5 * L)).toBeLessThan(L);
  });

  slowTest('receives no group until the number of groups has settled', async () => {
    const it = await form();
    await it.stop(A);
    it.start(A);
    for (let count = 0; count < 16; count++) {
      // Only two hosts open these groups, so `A` cannot win them.
      for (const ip of [B, C]) it.host(ip).group(`new${count}`, { bootstrap: true });
      await it.world.advance(L / 4);
      for (const ip of [B, C]) it.host(ip).group(`newer${count}`, { bootstrap: true });
      await it.world.advance(L / 4);
    }
    expect(it.shares[0]).toBe(0);
    await it.until(() => it.shares[0]! > 0, 8 * L);
  });

  slowTest('keeps its share if it has not opened all groups', async () => {
    const it = await form();
    await it.stop(A);
    it.start(A, it.names.slice(0, 6));
    await it.world.advance(10 * L);
    expect(it.shares).toEqual([4, 4, 4]);
    expect((await it.measure(10 * L)).restartsPerJob).toBe(0);
  });

  slowTest('receives its groups as soon as their slow jobs have ended', async () => {
    const jobEndMs = 20 * L;
    const it = await form({ groups: 3, priorities: PREFERS_A, jobEndMs });
    expect(await restart(it, A, 'stop')).toBeLessThan(jobEndMs + 5 * L);
  });
});
