import { describe, expect, test } from 'vitest';
import { RaftCore } from '../../../src/core/core.ts';
import { Lease } from '../../../src/core/lease.ts';
import type { RaftCoreOptions } from '../../../src/core/options.ts';
import { RaftPeerSet } from '../../../src/core/peer-set.ts';
import { Registry } from '../../../src/core/registry/registry.ts';
import { planted, wrong } from '../seeded-bugs/wrong.ts';
import { SMALL } from './bounds.ts';
import { explore } from './explore.ts';
import { HashSet } from './hash-set.ts';
import { Cores, FIELDS, NOW, UNIT } from './local.ts';

describe('the model checker', () => {
  test('lists every state field of RaftCore as either modeled or deliberately omitted', () => {
    const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b'] });
    const { state, timing } = new RaftCore({ peers, random: () => 0, stored: null });
    const fields = (of: object | undefined): string[] => Object.keys(of ?? {}).sort();
    expect(fields(state)).toEqual([...FIELDS.core].sort());
    expect(fields(peers.state)).toEqual([...FIELDS.leaders].sort());
    expect(fields(new Lease(timing).state)).toEqual([...FIELDS.lease].sort());
    expect(fields(state.rejoin?.state)).toEqual([...FIELDS.rejoin].sort());
  });

  test('rejects learners and nodes with a registry, which the election model cannot represent', () => {
    const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b', 'c'] });
    const cores = new Cores(SMALL);
    const started = (more: Partial<RaftCoreOptions>): RaftCore => {
      const core = new RaftCore({ peers, random: () => 0, timing: { leaderTimeoutMs: 2 * UNIT }, ...more });
      core.tick(NOW);
      return core;
    };
    const place = { owner: 0, list: 0 };
    expect(cores.local(started({}), place)).toMatchObject({ term: 0 });
    expect(() => cores.local(started({ registry: (host) => new Registry(host) }), place)).toThrow(
      'registry data',
    );
    const learner = { term: 1, voteFor: 'a', promisedMs: 0, learner: 7 };
    expect(() => cores.local(started({ stored: learner }), place)).toThrow('learners');
  });

  test('hashes a million distinct states without a collision', () => {
    const set = new HashSet();
    const vector = new Int32Array(3);
    for (let at = 0; at < 1_000_000; at++) {
      vector.set([at % 100, Math.floor(at / 100) % 100, Math.floor(at / 10_000)]);
      set.add(vector);
    }
    expect(set.add(vector)).toBe(false);
    expect(set.size).toBe(1_000_000);
  });
});

// The election invariants are S1 to S4 in the specification: one winner per term, one leader at a time, terms
// that never decrease, and one vote per term.
describe('when a three-node cluster is model-checked', () => {
  test('the election invariants hold for one term with a crash and a leadership transfer', () => {
    expect(explore({ ...SMALL, terms: 1, crashes: 1, transfers: 1 })).toMatchObject({
      violation: null,
      isExhausted: true,
    });
  });

  test('the election invariants hold for two terms', () => {
    const { states, ...outcome } = explore(SMALL);
    expect(outcome).toMatchObject({ violation: null, isExhausted: true, trace: [] });
    expect(states).toBeGreaterThan(20_000);
  });

  test('the election invariants hold with a leadership transfer and a short election timeout', () => {
    const bounds = { ...SMALL, timeout: 1, transfers: 1 };
    expect(explore(bounds)).toMatchObject({ violation: null, isExhausted: true });
  });

  test('the election invariants hold with a disk wipe and a short election timeout', () => {
    const bounds = { ...SMALL, timeout: 1, wipes: 1 };
    expect(explore(bounds)).toMatchObject({ violation: null, isExhausted: true });
  });

  test('the election invariants hold across two terms even if the nodes have different election timeouts', () => {
    const bounds = { ...SMALL, timeout: 1, longer: 1 };
    expect(explore(bounds)).toMatchObject({ violation: null, isExhausted: true });
  });

  test('the election invariants hold even if a RaftHost renews a lease late', () => {
    expect(explore({ ...SMALL, idleGroups: true })).toMatchObject({ violation: null, isExhausted: true });
  });

  test('with slow disk writes, the election invariants hold in the first 100,000 states', () => {
    const bounds = { ...SMALL, crashes: 1, transfers: 1, lateSaves: true, states: 100_000 };
    expect(explore(bounds)).toMatchObject({ violation: null });
  });

  test('the election invariants hold in the first 100,000 states with clock drift', () => {
    const bounds = { ...SMALL, timeout: 3, slowClocks: 2, states: 100_000 };
    expect(explore(bounds)).toMatchObject({ violation: null });
  });
});

test('two voters and an observer satisfy the election invariants in every state reachable within two terms', () => {
  const bounds = { ...SMALL, voters: 2, observers: 1 };
  expect(explore(bounds)).toMatchObject({ violation: null, isExhausted: true });
});

test('the model checker reports the shortest sequence of steps that leads to a violation', async () => {
  const keepsNoPromise = wrong(RaftCore, 'receivedBeat', function (right, beat, now) {
    const reply = right(beat, now);
    this.state.promise.until = now;
    return reply;
  });
  const { violation, trace } = await planted([keepsNoPromise], () => explore(SMALL));
  expect(violation).toBe('S2: two peers lead at one instant');
  expect(trace).toHaveLength(16);
  expect(trace[0]).toBe('1. a unit of time goes by');
  expect(trace[2]).toMatch(/^3\. t=2: \w runs its timers: follower of term 0, no vote$/);
});
