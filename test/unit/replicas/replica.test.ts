import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { Registry } from 'prom-client';
import { MakeLeaderEvent } from 'raftbeat';
import { publishDiagnostics } from 'raftbeat/diagnostics';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { describe, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { runChaos } from '../../support/replicas/chaos.ts';
import { checkRule, RULE_NAMES } from '../../support/replicas/rules.ts';
import { ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

const FORMAT_1 = {
  kind: 'raftbeat-lease',
  format: 1,
  state: 'held',
  writer: 'w',
  sequence: 7,
  label: 'old',
  term: 2 ** 50,
  timeoutMs: TIMEOUT,
};

describe('replica election', () => {
  test.each(RULE_NAMES)('%s', (name) => expectToPass(() => checkRule(name)));

  test.each([undefined, 'production'])(
    'needs no store, member list or secret with NODE_ENV=%s',
    async (name) => {
      vi.stubEnv('NODE_ENV', name);
      cleanups.push(() => vi.unstubAllEnvs());
      const world = new ReplicaCluster();
      const [leader, follower] = await world.pair();
      expect([leader.replica.isLeader(), leader.warnings, follower.warnings]).toEqual([true, [], []]);
    },
  );

  test.each([1, 2, 3, 4])('the replicas recover from random failures (seed %i)', async (seed) => {
    expect(await runChaos(seed)).toBeGreaterThan(1);
  });

  test('each replica makes one query per heartbeat interval', async () => {
    const world = new ReplicaCluster();
    const pair = await world.pair();
    for (const process of pair) process.calls = 0;
    await world.run(4 * TIMEOUT);
    expect(pair.map(({ calls }) => calls)).toEqual([20, 20]);
  });

  test('the leader stays the same when a database round trip takes a fifth of the election timeout', async () => {
    const world = new ReplicaCluster();
    for (let count = 0; count < 3; count++) world.start().link = () => ({ requestMs: 100, replyMs: 100 });
    await world.run(8 * TIMEOUT);
    expect(world.tokens).toEqual([world.leader?.replica.fencingToken]);
  });

  test.each(['stateChange', 'leaderElectFinished', 'makeLeader'] as const)(
    'if the next leader calls stop() in a `%s` listener, a third replica takes over promptly',
    async (event) => {
      const world = new ReplicaCluster();
      const [leader, successor] = await world.pair();
      const last = world.start();
      await world.run(10);
      successor.replica.once(event, () => successor.replica.stop());
      void leader.replica.stop();
      await world.run(0.3 * TIMEOUT);
      expect(successor.replica.metrics().isRunning).toBe(false);
      expect(last.replica.isLeader()).toBe(true);
    },
  );

  test('a single replica becomes the leader again one election timeout after it resigns', async () => {
    const world = new ReplicaCluster();
    const { replica } = world.create();
    const resigned = replica.elect().then(() => replica.resign());
    await world.run(2.1 * TIMEOUT);
    await resigned;
    expect(replica.metrics()).toMatchObject({ isLeader: true, electionsWon: 2, leadershipsLost: 1 });
  });

  test('stop() rejects pending waits and ends all queries and timers, even during an outage', async () => {
    const world = new ReplicaCluster();
    const process = world.start();
    process.link = () => ({ requestMs: Infinity });
    const waiting = process.replica.waitForLeader().catch((error) => error.code);
    await world.run(0.8 * TIMEOUT);
    await process.replica.stop();
    process.calls = 0;
    await world.run(10 * TIMEOUT);
    expect([await waiting, process.calls, world.scheduler.next]).toEqual(['NOT_RUNNING', 0, Infinity]);
  });
});

describe('replica monitoring', () => {
  test('events, logs and metrics name each leader by its label', async () => {
    const world = new ReplicaCluster();
    const [first] = await world.pair();
    const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    const { replica } = world.create({ label: 'http://Web:3000', logger });
    const listener = vi.fn();
    void replica.start().then(() => replica.on('makeLeader', listener));
    await world.run(10);
    void first.replica.resign();
    await world.run(TIMEOUT);
    const [before, after] = world.tokens;
    expect(listener.mock.calls).toEqual([[expect.any(MakeLeaderEvent)], [expect.any(MakeLeaderEvent)]]);
    expect(logger.info.mock.calls.map(([fields]) => fields)).toMatchObject([
      { node: 'http://Web:3000', event: 'makeLeader', leader: 'replica-0', term: before },
      { event: 'leaderLost', leader: 'replica-0', term: before },
      { event: 'makeLeader', leader: 'replica-1', term: after },
    ]);
    for (const { replica: each } of world.processes)
      expect(each.metrics()).toMatchObject({
        ip: each.label,
        leader: 'replica-1',
        term: after,
        leaderChanges: 2,
        health: { ok: true },
      });
  });

  test.each(['all calls', 'writes'])(
    'while %s fail, each replica reports the cause and is unhealthy until the failures end',
    async (kind) => {
      const world = new ReplicaCluster();
      const pair = await world.pair();
      for (const process of pair)
        process.link = (call) => (kind === 'writes' && call === 'read' ? {} : { fails: 'before' });
      await world.run(7 * TIMEOUT);
      const message = expect.stringContaining('ECONNRESET');
      for (const process of pair) {
        expect(process.warnings).toEqual([
          { code: 'RECORD_UNAVAILABLE', message },
          { code: 'NO_LEADER', message },
        ]);
        expect(process.replica.metrics()).toMatchObject({
          leader: null,
          health: { ok: false, text: message },
        });
        process.link = () => ({});
      }
      await world.run(TIMEOUT / 2);
      for (const { replica } of pair) expect(replica.metrics().health.ok).toBe(true);
    },
  );

  test.each([
    ["there is no rollback warning if only candidates' writes were lost", 1, []],
    [
      'the rollback warning names the last term that had a leader',
      0,
      [expect.stringContaining('after term LED;')],
    ],
  ])('after a database restore, %s', async (_name, backupIndex, expected) => {
    const world = new ReplicaCluster();
    const [first, second] = await world.pair();
    const backups = [world.record.value];
    const witness = world.start();
    witness.link = (call) => (call === 'swap' ? { fails: 'before' } : {});
    void first.replica.stop();
    await world.run(TIMEOUT);
    const led = String(second.replica.fencingToken);
    second.link = (call) => (call === 'swap' ? { fails: 'after' } : {});
    second.pausedUntil = world.now + 2 * TIMEOUT;
    await world.run(TIMEOUT);
    backups.push(world.record.value);
    await world.run(3 * TIMEOUT);
    expect(witness.replica.term).toBeGreaterThan(Number(led));

    world.record.value = backups[backupIndex] as string;
    second.pausedUntil = Infinity;
    await world.run(TIMEOUT);
    const warnings = witness.warnings.filter(({ code }) => code === 'RECORD_ROLLED_BACK');
    expect(warnings.map(({ message }) => message.replace(led, 'LED'))).toEqual(expected);
  });

  test('a follower learns the result of an ongoing election before its next regular poll', async () => {
    const world = new ReplicaCluster();
    const candidate = world.start();
    candidate.link = () => ({ requestMs: 20 });
    while (!world.record.value?.includes('candidate')) await world.run(1);
    const { replica } = world.start();
    await world.run(10);
    expect(replica.leader).toBeNull();
    await world.run(0.05 * TIMEOUT);
    expect(replica.leader?.ip).toBe(candidate.replica.label);
  });

  test('a replica works with the Prometheus, OpenTelemetry and diagnostics exporters', async () => {
    const world = new ReplicaCluster();
    const { replica } = world.start({ label: 'web' });
    const registry = new Registry();
    const reader = new (class extends MetricReader {
      protected async onForceFlush(): Promise<void> {}
      protected async onShutdown(): Promise<void> {}
    })();
    const subscriber = vi.fn();
    subscribe('raftbeat:makeLeader', subscriber);
    cleanups.push(
      () => unsubscribe('raftbeat:makeLeader', subscriber),
      publishDiagnostics(replica),
      exportToPrometheus(replica, registry),
      exportToOpenTelemetry(replica, new MeterProvider({ readers: [reader] }).getMeter('test')),
    );
    await world.run(2 * TIMEOUT);
    expect(await registry.metrics()).toContain('raftbeat_leader{ip="web"} 1');
    const metrics = (await reader.collect()).resourceMetrics.scopeMetrics[0]?.metrics;
    expect(
      metrics?.find(({ descriptor }) => descriptor.name === 'raftbeat.leader')?.dataPoints,
    ).toMatchObject([{ value: 1 }]);
    expect(subscriber.mock.calls[0]?.[0].node).toBe(replica);
  });
});

describe('replica input validation', () => {
  test('a replica tolerates unknown fields in a format 1 record', async () => {
    const world = new ReplicaCluster();
    world.record.value = JSON.stringify({ ...FORMAT_1, addedLater: true });
    const leader = world.start().replica.waitForLeader();
    await world.run(2 * TIMEOUT);
    expect(await leader).toMatchObject({ ip: 'old', term: FORMAT_1.term });
    expect(world.tokens).toEqual([FORMAT_1.term + 1]);
    expect(Object.keys(JSON.parse(world.record.value)).sort()).toEqual(Object.keys(FORMAT_1).sort());
  });

  test.each([
    ['STORE_MISMATCH', 'not JSON'],
    ['STORE_MISMATCH', '{"format":1}'],
    ['STORE_TOO_NEW', JSON.stringify({ ...FORMAT_1, format: 2 })],
    ['STORE_CORRUPT', JSON.stringify({ ...FORMAT_1, timeoutMs: '5' })],
  ])('an unusable record makes start() fail with %s, and is never overwritten', async (code, value) => {
    const world = new ReplicaCluster();
    await world.pair();
    world.record.value = value;
    await expect(world.create({ record: world.record }).replica.start()).rejects.toMatchObject({ code });
    await world.run(3 * TIMEOUT);
    expect([world.record.value, world.leader]).toEqual([value, undefined]);
  });

  test('a SharedRecord implementation is rejected if its swap() does not return a boolean', async () => {
    const record = { read: async () => null, swap: async () => ({ rowCount: 0 }) as never };
    await expect(new ReplicaCluster().create({ record }).replica.start()).rejects.toMatchObject({
      code: 'BAD_REPLY',
    });
  });

  test.each(Object.entries({ record: {}, label: '', members: [], leaderTimeoutMs: '5s', logger: 1 }))(
    'the error for an invalid %s names the option',
    (name, value) => {
      expect(() => new ReplicaCluster().create({ [name]: value })).toThrow(
        expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(name) }),
      );
    },
  );

  test.each([
    ['a label that is not a string', { label: 7 }, /^label must be a string/],
    ['a label of more than 1,000 characters', { label: 'a'.repeat(1_001) }, /^label must be a string/],
    ['an option that only a node has', { ip: 'a:1' }, /^Replica has no option "ip"/],
  ])('rejects %s', (_, options, message) => {
    expect(() => new ReplicaCluster().create(options as never)).toThrow(message);
  });

  test('the constructor reports the missing `record` option if it is called without options', () => {
    expect(() => new Replica(undefined as never)).toThrow(/^record must be a SharedRecord/);
  });

  test('inPostgres rejects a connection string without showing its password', () => {
    expect(() =>
      inPostgres('postgres://app:hunter2@127.0.0.1/app' as never, 'billing', { schema: 'public' }),
    ).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.not.stringContaining('hunter2') }),
    );
  });
});
