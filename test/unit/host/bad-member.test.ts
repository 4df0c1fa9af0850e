// These tests bound outcomes, whichever rule produces them: one bad member of three must cost the others little.
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { seeds, sweepOr } from '../../support/sweeps.ts';
import { LOSE, type Treatment } from '../../support/virtual/network.ts';
import { PREFERS_A, Workload, type WorkloadOptions } from '../../support/virtual/workload.ts';

forbidUnhandledRejections();

/** Breaks the member `bad`, and returns the repair. */
type Fault = (it: Workload, bad: string) => (() => void) | Promise<() => void>;

const NO_DNS: Treatment = { does: 'reject', cause: new Error('getaddrinfo ENOTFOUND') };

const cannotSend =
  (treatment: Treatment): Fault =>
  (it, bad) =>
    it.network.treat((from) => (from === bad ? treatment : null));

const losesCalls =
  (isLost: (it: Workload) => boolean): Fault =>
  (it, bad) =>
    it.network.treat((from, to) => ([from, to].includes(bad) && isLost(it) ? LOSE : null));

const flaps = (up: number, down: number) => losesCalls(({ world }) => (world.now / L) % (up + down) < down);

const crashesAfter =
  (up: number): Fault =>
  (it, bad) => {
    let repair = () => {};
    const crash = () => {
      it.crash(bad);
      const cancel = it.after(L, start);
      repair = () => {
        cancel();
        it.start(bad);
      };
    };
    const start = () => {
      it.start(bad);
      repair = it.after(up * L * it.random.between(0.9, 1.1), crash);
    };
    crash();
    return () => repair();
  };

const FAULTS = {
  'cannot send': cannotSend(NO_DNS),
  'sends into the void': cannotSend(LOSE),
  'cannot call one peer': (it, bad) => {
    const peer = bad === B ? C : B;
    return it.network.treat((from, to) => (from === bad && to === peer ? LOSE : null));
  },
  'loses a third of its calls': losesCalls(({ random }) => random.chance(1 / 3)),
  'loses its network every 7 timeouts': flaps(5, 2),
  'loses its network every 23 timeouts': flaps(20, 3),
  'crashes 5 timeouts after each start': crashesAfter(5),
  'crashes 15 timeouts after each start': crashesAfter(15),
  'needs 3 timeouts for a save': async (it, bad) => {
    await it.stop(bad);
    it.saveMs.set(bad, 3 * L);
    it.start(bad);
    return () => it.saveMs.clear();
  },
  'lacks half the groups': async (it, bad) => {
    const half = (rest: number) => it.names.filter((_, at) => at % 2 === rest);
    await it.stop(bad);
    it.start(bad, half(1));
    return () => it.open(bad, half(0));
  },
} satisfies Record<string, Fault>;

const CLUSTERS = {
  hosts: { kind: 'hosts', groups: 30 },
  'hosts (the preferred one)': { kind: 'hosts', groups: 30, priorities: PREFERS_A },
  'hosts with slow jobs': { kind: 'hosts', groups: 30, jobEndMs: L },
  nodes: { kind: 'nodes' },
  'nodes (the preferred one)': { kind: 'nodes', priorities: PREFERS_A },
  replicas: { kind: 'replicas' },
} satisfies Record<string, WorkloadOptions>;

type Case = readonly [cluster: keyof typeof CLUSTERS, fault: keyof typeof FAULTS];

const ALL = Object.entries(CLUSTERS).flatMap(([cluster, { kind }]) =>
  Object.keys(FAULTS)
    .filter((fault) => kind === 'hosts' || fault !== 'lacks half the groups')
    .map((fault) => [cluster, fault] as Case),
);

/** Each of the first three cases depends on one of the limits on balancing. */
const SAMPLE: readonly Case[] = [
  ['hosts', 'cannot send'],
  ['hosts', 'crashes 5 timeouts after each start'],
  ['hosts with slow jobs', 'lacks half the groups'],
  ['nodes', 'cannot send'],
  ['replicas', 'crashes 5 timeouts after each start'],
];

describe.each(seeds(5))('with seed %i', (seed) => {
  test.each(sweepOr(ALL, SAMPLE))('little work is lost if one of three %s %s', async (cluster, fault) => {
    const options: WorkloadOptions = CLUSTERS[cluster];
    const prefersA = options.priorities === PREFERS_A;
    const it = await new Workload(options, seed).form();
    const bad = options.kind === 'hosts' || prefersA ? A : [A, B, C][it.shares.indexOf(1)]!;
    const repair = await FAULTS[fault](it, bad);
    await it.world.advance(10 * L);
    const { lostPercent, restartsPerJob } = await it.measure(120 * L);
    expect(lostPercent).toBeLessThanOrEqual(3);
    // A preferred host leads every group, so each of its failures restarts three times as many jobs.
    expect(restartsPerJob).toBeLessThanOrEqual(prefersA ? 9 : 3);
    repair();
    await it.until(() => it.isBalanced, 140 * L);
  });
});
