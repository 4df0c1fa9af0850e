import { describe, expect, test } from 'vitest';
import { type HostReport, Suspicion } from '../../../src/host/suspicion.ts';
import { L } from '../../support/constants.ts';

/** A `Suspicion` of a host that leads five groups. Times are in election timeouts. */
function watch() {
  const suspicion = new Suspicion(L);
  let report: HostReport = { ledCount: 5, silentAt: -Infinity, startedAt: -Infinity };
  let isolatedAt = -Infinity;
  const observe = (change: Partial<HostReport>, at: number) => {
    report = { ...report, ...change };
    suspicion.observe(report, at * L, isolatedAt);
  };
  observe({}, 0);
  return {
    suspicion,
    offer: (at: number) => suspicion.onOffer(at * L),
    leads: (ledCount: number, at: number) => observe({ ledCount }, at),
    fallsSilent: (at: number) => observe({ silentAt: at * L }, at),
    isolateObserver: (at: number) => {
      isolatedAt = at * L;
    },
    restarts: (at: number) => observe({ startedAt: at * L }, at),
    /** The allowances just before `at`, and at that time. */
    around: (at: number) => [suspicion.allowance(at * L - 1), suspicion.allowance(at * L)],
  };
}

test('a new host may be offered any number of groups', () => {
  const { suspicion } = watch();
  expect(suspicion.allowance(0)).toBe(Infinity);
  expect(suspicion.isSuspect(0)).toBe(false);
  expect(suspicion.isShrinking(0)).toBe(false);
});

test('a host counts as shrinking for two timeouts after it gave up a group', () => {
  const host = watch();
  host.leads(4, 10);
  host.leads(4, 11);
  expect(host.suspicion.isShrinking(12 * L - 1)).toBe(true);
  expect(host.suspicion.isShrinking(12 * L)).toBe(false);
});

describe('a host that gains nothing from an offer', () => {
  test('is offered one group after 8 timeouts, then after 32, and then every 128', () => {
    const host = watch();
    let now = 10;
    for (const wait of [8, 32, 128, 128]) {
      host.offer(now);
      now += wait;
      expect(host.around(now)).toEqual([0, 1]);
    }
  });

  test('is trusted when it leads more groups than before, but not for those that it keeps', () => {
    const host = watch();
    host.offer(10);
    host.leads(5, 11);
    host.leads(3, 12);
    expect(host.suspicion.allowance(12 * L)).toBe(0);
    host.leads(4, 13);
    expect(host.suspicion.allowance(13 * L)).toBe(Infinity);
    host.offer(13);
    expect(host.around(21)).toEqual([0, 1]);
  });

  test('earns one group for each restart, which does not shorten the next wait', () => {
    const host = watch();
    host.offer(10);
    host.restarts(12);
    expect(host.suspicion.allowance(12 * L)).toBe(1);
    host.offer(12);
    expect(host.around(44)).toEqual([0, 1]);
  });

  test('keeps its share in the plan for 8 timeouts after each offer, and when the next one is due', () => {
    const host = watch();
    host.offer(2);
    host.offer(10);
    expect(host.suspicion.isSuspect(18 * L - 1)).toBe(false);
    expect(host.suspicion.isSuspect(18 * L)).toBe(true);
    expect(host.suspicion.isSuspect(42 * L)).toBe(false);
  });
});

describe('a host that falls silent as a leader', () => {
  test('gets no group for 2 timeouts, and four times as long after each repetition, up to 128', () => {
    const host = watch();
    let now = 10;
    for (const wait of [2, 8, 32, 128, 128]) {
      host.fallsSilent(now);
      expect(host.suspicion.isSuspect(now * L)).toBe(true);
      expect(host.around(now + wait)).toEqual([0, Infinity]);
      now += wait + 127;
    }
  });

  test('is forgiven 128 timeouts after the wait', () => {
    const host = watch();
    host.fallsSilent(10);
    host.fallsSilent(140);
    expect(host.around(142)).toEqual([0, Infinity]);
  });

  test('starts over at 2 timeouts if the observer was isolated since the previous silence', () => {
    const host = watch();
    for (const at of [10, 20, 30]) host.fallsSilent(at);
    host.isolateObserver(35);
    host.leads(5, 36);
    expect(host.around(62)).toEqual([0, Infinity]);
    host.fallsSilent(40);
    expect(host.around(42)).toEqual([0, Infinity]);
    host.fallsSilent(50);
    expect(host.around(58)).toEqual([0, Infinity]);
  });

  test('is not blamed twice for one silence, nor excused by winning an election', () => {
    const host = watch();
    host.fallsSilent(10);
    host.leads(6, 11);
    expect(host.around(12)).toEqual([0, Infinity]);
  });

  test('begins the wait again if it restarts during the wait, but not before or after it', () => {
    const host = watch();
    host.restarts(5);
    host.fallsSilent(10);
    expect(host.around(12)).toEqual([0, Infinity]);
    host.restarts(11);
    expect(host.around(13)).toEqual([0, Infinity]);
    host.restarts(13);
    expect(host.around(13)).toEqual([0, Infinity]);
  });
});
