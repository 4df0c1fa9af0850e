// One process loads this version and an older one, and passes an elector from one to the other.
import * as current from 'raftbeat';
import { dashboard } from 'raftbeat/dashboard';
import * as currentReplicas from 'raftbeat/replicas';
import * as currentSchedule from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { afterAll, describe, expect, test } from 'vitest';
import { Previous, RELEASED, type Release } from '../../support/previous-release.js';
import { gate, outcome } from '../../support/promises.js';
import { World } from '../../support/virtual/time.js';

const NEW = { ...current, ...currentReplicas, ...currentSchedule };
const [WITHOUT_HISTORY, WITH_HISTORY] = [await load('0.3.0-2'), await load('0.4.0')];
const WITH_RUN_LEASES = await load('0.5.0');
const LATEST = await load(RELEASED.at(-1)!);

async function load(version: Release): Promise<typeof NEW> {
  const previous = new Previous(version);
  afterAll(() => previous[Symbol.dispose]());
  return {
    ...(await previous.import<typeof current>('.')),
    ...(await previous.import<typeof currentReplicas>('./replicas')),
    ...(await previous.import<typeof currentSchedule>('./schedule')),
  };
}

function start(kind: 'node' | 'replica', { RaftNode, Replica }: typeof NEW, { schedule }: typeof NEW) {
  const world = new World();
  const options = { clock: world.host(), leaderTimeoutMs: 1_000 };
  const raft =
    kind === 'node'
      ? new RaftNode({ ip: 'a', registry: true, ...options })
      : new Replica({ record: new MemoryRecord(), ...options });
  const runs: Date[] = [];
  const state = kind === 'node' ? {} : { record: new MemoryRecord() };
  void raft.start();
  const done = schedule(raft, { name: 'report', cron: '*/10 * * * * *', ...state }, ({ scheduledAt }) => {
    runs.push(scheduledAt);
  });
  const stop = () => Promise.all([raft.stop(), done, world.advance(10_000)]);
  return { world, raft, runs, stop };
}

describe.each(['node', 'replica'] as const)('a %s', (kind) => {
  test.each([
    ['this version', '0.3.0', NEW, WITHOUT_HISTORY],
    ['0.3.0', 'this version', WITHOUT_HISTORY, NEW],
    ['this version', '0.4.0', NEW, WITH_HISTORY],
    ['0.4.0', 'this version', WITH_HISTORY, NEW],
    ['this version', '0.5.0', NEW, WITH_RUN_LEASES],
    ['0.5.0', 'this version', WITH_RUN_LEASES, NEW],
    ['this version', 'the last release', NEW, LATEST],
    ['the last release', 'this version', LATEST, NEW],
  ])('of %s runs a schedule of %s', async (_, __, elector, scheduler) => {
    const { world, raft, runs, stop } = start(kind, elector, scheduler);
    await world.advance(25_000);
    expect(runs).toHaveLength(2);
    expect(raft.metrics().schedules).toMatchObject([{ lastRun: { result: 'succeeded' } }]);
    await stop();
  });

  describe.each([{}, { runLeaseMs: 5_000 }])('with the schedule options %j', (lease) => {
    test.each([
      ['this version', '0.5.0', NEW, WITH_RUN_LEASES],
      ['0.5.0', 'this version', WITH_RUN_LEASES, NEW],
      ['this version', 'the last release', NEW, LATEST],
      ['the last release', 'this version', LATEST, NEW],
    ])('of %s waits in stop() for a run of %s', async (_, __, elector, scheduler) => {
      const { world, raft } = start(kind, elector, scheduler);
      const step = gate();
      const options = { name: 'import', cron: '* * * * * *', record: new MemoryRecord(), ...lease };
      void scheduler.schedule(raft, options, () => step.shut);
      await world.advance(5_000);
      const stopped = raft.stop();
      await world.advance(1_000);
      expect(await outcome(stopped)).toBe('pending');
      step.open();
      await world.settle(stopped, 5_000);
    });
  });
});

test("the dashboard leaves out an older copy's schedules, which have no history or controls", async () => {
  const { world, raft, stop } = start('node', NEW, WITHOUT_HISTORY);
  await world.advance(15_000);
  const response = await dashboard(raft, { authorize: () => true }).fetch(new Request('http://app/?json'));
  expect(await response.json()).toMatchObject({ leader: 'a', schedules: [] });
  await stop();
});
