import { describe, expect, test, vi } from 'vitest';
import { replicaHealth } from '../../../src/replicas/health.ts';
import { encodeEntry, type LeaseEntry } from '../../../src/replicas/lease-entry.ts';
import { gate, outcome } from '../../support/promises.ts';
import { type Fate, ReplicaCluster, TIMEOUT } from '../../support/virtual/replica-cluster.ts';

const OTHER: LeaseEntry = {
  state: 'held',
  writer: 'w',
  sequence: 1,
  label: 'other',
  term: 5,
  timeoutMs: 60_000,
};

/**
 * Starts a replica as a follower. The record names another replica as the lease holder, and that lease is
 * never renewed.
 */
async function follow(changes: Partial<LeaseEntry> = {}) {
  const world = new ReplicaCluster();
  world.record.value = encodeEntry({ ...OTHER, ...changes });
  const process = world.start();
  await world.run(10);
  return { world, process, replica: process.replica };
}

describe('a replica that cannot reach the database', () => {
  test.each<[string, Fate]>([
    ['ECONNRESET', { fails: 'before' }],
    ['no response within 500 ms', { requestMs: Infinity }],
  ])(
    'starts despite the error "%s", then emits one RECORD_UNAVAILABLE warning and one NO_LEADER warning',
    async (reason, fate) => {
      const world = new ReplicaCluster();
      const process = world.create();
      process.link = () => fate;
      await Promise.all([process.replica.start(), world.run(7 * TIMEOUT)]);
      expect(process.warnings).toEqual([
        { code: 'RECORD_UNAVAILABLE', message: `cannot use the shared record: ${reason}; retrying` },
        { code: 'NO_LEADER', message: `There is no leader; cannot use the shared record: ${reason}` },
      ]);
    },
  );

  test('is unhealthy while its reads fail, and healthy after the next successful read', async () => {
    const { world, process, replica } = await follow();
    process.link = () => ({ fails: 'before' });
    await world.run(TIMEOUT / 4);
    expect(replica.metrics().health).toMatchObject({
      ok: false,
      text: 'other is the leader; cannot use the shared record: ECONNRESET',
    });
    process.link = () => ({});
    await world.run(TIMEOUT / 4);
    expect(replica.metrics().health.ok).toBe(true);
  });

  test('stops reporting an outage that began before start(), even while an election is pending', async () => {
    const world = new ReplicaCluster();
    world.record.value = encodeEntry({ ...OTHER, candidate: true });
    const process = world.create();
    process.once({ fails: 'before' });
    await Promise.all([process.replica.start(), world.run(10)]);
    expect(process.replica.metrics().health.text).toContain('ECONNRESET');
    await world.run(TIMEOUT / 4);
    expect(process.replica.metrics().health.text).toBe(
      'There is no leader; waiting for a replica to acquire the lease',
    );
  });

  test("forgets the leader when the leader's lease expires, even while a read hangs", async () => {
    const { world, process, replica } = await follow({ timeoutMs: TIMEOUT / 2 });
    process.link = () => ({ requestMs: Infinity });
    await world.run(TIMEOUT / 2 - 9);
    expect(replica.leader?.ip).toBe('other');
    await world.run(2);
    expect(replica.leader).toBeNull();
  });

  test("retries only once per heartbeat interval, even after another replica's lease has expired", async () => {
    const { world, process } = await follow({ candidate: true, timeoutMs: 20 });
    process.link = () => ({ fails: 'before' });
    await world.run(TIMEOUT / 2);
    process.calls = 0;
    await world.run(TIMEOUT);
    expect(process.calls).toBe(5);
  });

  test("does not busy-loop after the leader's lease has expired", async () => {
    const { world, process } = await follow({ timeoutMs: 20 });
    process.link = () => ({ fails: 'before' });
    const schedule = vi.spyOn(world.scheduler, 'after');
    await world.run(TIMEOUT);
    expect(schedule.mock.calls.length).toBeLessThan(100);
  });

  test('rejects resign() with the cause, and does not blame itself', async () => {
    const world = new ReplicaCluster();
    const [leader] = await world.pair();
    leader.link = () => ({ fails: 'before' });
    const [error] = await Promise.all([leader.replica.resign().catch(Object), world.run(TIMEOUT)]);
    expect(error).toMatchObject({
      code: 'UNREACHABLE',
      ip: undefined,
      message: expect.stringContaining('ECONNRESET'),
    });
  });

  test('tries only once to release its lease when it stops', async () => {
    const world = new ReplicaCluster();
    const [leader] = await world.pair();
    leader.link = () => ({ fails: 'before' });
    leader.calls = 0;
    await Promise.all([leader.replica.stop(), world.run(TIMEOUT)]);
    expect(leader.calls).toBe(1);
  });
});

describe('a leading replica', () => {
  test('steps down at its next heartbeat if the lease record is deleted', async () => {
    const world = new ReplicaCluster();
    const [leader] = await world.pair();
    world.record.value = null;
    await world.run(TIMEOUT / 4);
    expect(leader.replica.state).toBe('FOLLOWER');
  });

  test('no longer reports itself as the leader after a pause that outlasts its lease', async () => {
    const world = new ReplicaCluster();
    const [leader] = await world.pair();
    expect(leader.replica.leader).toMatchObject({ ip: 'replica-0', state: 'LEADER', voteFor: 'replica-0' });
    leader.pausedUntil = Infinity;
    await world.run(TIMEOUT);
    expect(leader.replica.leader).toBeNull();
  });

  test('reports a database outage that begins during its handover', async () => {
    const world = new ReplicaCluster();
    const [leader] = await world.pair();
    const job = gate();
    void leader.replica.whileLeader(() => job.shut);
    await world.run(10);
    const resigned = leader.replica.resign();
    await world.run(10);
    expect(leader.replica.metrics().health.text).toMatch(/^replica-0 is handing over leadership\. It is/);

    leader.link = () => ({ fails: 'before' });
    await world.run(TIMEOUT / 4);
    expect(leader.replica.metrics().health).toMatchObject({
      ok: false,
      text: expect.stringContaining(
        'handing over leadership; cannot use the shared record: ECONNRESET. It is',
      ),
    });
    leader.link = () => ({});
    job.open();
    await Promise.all([resigned, world.run(TIMEOUT)]);
  });

  test('emits an error event when a job fails', async () => {
    const world = new ReplicaCluster();
    const [{ replica }] = await world.pair();
    const [onError, cause] = [vi.fn(), new Error('no invoices')];
    replica.on('error', onError);
    void replica.whileLeader(vi.fn().mockRejectedValueOnce(cause));
    await world.run(10);
    expect(onError.mock.calls).toMatchObject([[{ cause }]]);
  });
});

describe('a following replica', () => {
  test('notices a new lease holder even if the term stays the same', async () => {
    const { world, replica } = await follow();
    world.record.value = encodeEntry({ ...OTHER, label: 'scheduler' });
    await world.run(TIMEOUT / 4);
    expect(replica.leader?.ip).toBe('scheduler');
  });

  test('resolves waitForLeader() at once if the leader has a longer election timeout and renews rarely', async () => {
    const { world, replica } = await follow();
    await world.run(3 * TIMEOUT);
    const leader = replica.waitForLeader();
    expect(await outcome(leader)).toBe('resolved');
    expect(await leader).toMatchObject({ ip: 'other' });
  });

  test('describes itself in events as a follower that has not voted', async () => {
    const { world, replica } = await follow();
    const listener = vi.fn();
    replica.on('makeLeader', listener);
    world.record.value = encodeEntry({ ...OTHER, term: 6 });
    await world.run(TIMEOUT / 4);
    expect(listener.mock.calls).toMatchObject([[{ local: { state: 'FOLLOWER', term: 6, voteFor: null } }]]);
  });

  test("adopts the winner's term after losing an election", async () => {
    const { world, process, replica } = await follow({ timeoutMs: 100 });
    const changes: [string, number][] = [];
    replica.on('stateChange', ({ to, term }) => changes.push([to, term]));
    process.link = (call) => {
      if (call === 'swap') world.record.value = encodeEntry({ ...OTHER, term: 6 });
      return {};
    };
    await world.run(TIMEOUT / 4);
    expect(changes).toEqual([
      ['CANDIDATE', expect.toSatisfy((term: number) => term > Date.UTC(2030, 0))],
      ['FOLLOWER', 6],
    ]);
  });

  test('prints a warning to stderr only if it has no warning listener', async () => {
    const print = vi.spyOn(console, 'error').mockImplementation(() => {});
    const { replica } = await follow();
    replica.emit('warning', { code: 'RECORD_UNAVAILABLE', message: 'with a listener' });
    replica.removeAllListeners('warning').emit('warning', { code: 'RECORD_UNAVAILABLE', message: 'without' });
    expect(print.mock.calls).toEqual([[expect.stringContaining('without')]]);
  });
});

describe("a replica's metrics", () => {
  test('show the current leadership status', async () => {
    const { world, replica } = await follow({ timeoutMs: TIMEOUT });
    const quorum = { failuresTolerated: null, missing: [], nonVoting: [] };
    const { health, leaderSinceMs, changes } = replica.metrics();
    expect(health).toMatchObject({ ok: true, text: 'other is the leader', ...quorum });
    expect([leaderSinceMs]).toEqual(changes.map(({ atMs }) => atMs));

    world.record.value = null;
    await world.run(TIMEOUT / 4);
    expect(replica.metrics()).toMatchObject({
      leaderSinceMs: null,
      health: { ok: false, text: 'There is no leader; waiting for a replica to acquire the lease' },
    });

    await replica.stop();
    expect(replica.metrics().health).toMatchObject({ ok: false, text: 'replica-0 is stopped' });
  });

  test('can include an event loop delay, which the health text then reports', async () => {
    const metrics = (await follow()).replica.metrics();
    const health = { ...metrics.health, eventLoopDelay: { delayMs: 900, suggestedTimeoutMs: 3_000 } };
    expect(replicaHealth({ ...metrics, health }, null, true).text).toMatch(
      /^other is the leader\. An event loop delay of 900 ms on replica-0 /,
    );
  });
});
