import { describe, expect, test, vi } from 'vitest';
import { encodeEntry } from '../../../src/replicas/lease-entry.ts';
import { seeds } from '../../support/sweeps.ts';
import {
  type Fate,
  ReplicaCluster,
  type SimProcess,
  TIMEOUT,
} from '../../support/virtual/replica-cluster.ts';

const HEARTBEAT = TIMEOUT / 5;
const REFUSED = (): Fate => ({ fails: 'before' });
const SILENT = (): Fate => ({ requestMs: Infinity });
const WORKING = (): Fate => ({});
const UNSEEN = 'this replica could not read the shared record in time to see whether the lease was renewed';

function eventsOf({ replica }: SimProcess): string[] {
  const events: string[] = [];
  replica.on('makeLeader', ({ leader }) => events.push(`+${leader.ip}`));
  replica.on('leaderLost', ({ leader }) => events.push(`-${leader.ip}`));
  return events;
}

describe('after a database outage, a follower', () => {
  test.each(seeds(50))('does not name a leader that died during it (seed %d)', async (seed) => {
    const world = new ReplicaCluster(seed);
    const [leader, follower] = await world.pair();
    follower.link = world.random.pick([REFUSED, SILENT]);
    const events = eventsOf(follower);
    await world.run(HEARTBEAT + world.random.below(2 * HEARTBEAT));
    leader.pausedUntil = Infinity;
    await world.run(TIMEOUT + world.random.below(3 * TIMEOUT));
    follower.link = WORKING;
    await world.run(0.9 * TIMEOUT);
    expect(follower.replica.metrics().health.ok).toBe(false);
    await world.run(TIMEOUT);
    expect(events).toEqual(['-replica-0', '+replica-1']);
  });

  test('that started during it does not name a dead leader', async () => {
    const world = new ReplicaCluster();
    const [leader, follower] = await world.pair();
    leader.pausedUntil = follower.pausedUntil = Infinity;
    const late = world.create();
    const events = eventsOf(late);
    late.link = REFUSED;
    await Promise.all([late.replica.start(), world.run(TIMEOUT)]);
    late.link = WORKING;
    await world.run(2 * TIMEOUT);
    expect(events).toEqual(['+replica-2']);
  });

  test.each([
    ['a steady', [WORKING, WORKING]],
    ['a flapping', [WORKING, REFUSED]],
  ])('names a live leader at its next renewal, on %s connection', async (_, fates) => {
    const world = new ReplicaCluster();
    const [, follower] = await world.pair();
    const events = eventsOf(follower);
    follower.link = REFUSED;
    await world.run(2 * TIMEOUT);
    follower.link = () => fates[follower.calls % 2]!();
    follower.calls = -1;
    await world.run(3 * HEARTBEAT + 10);
    expect(events).toEqual(['-replica-0', '+replica-0']);
  });

  test('keeps naming the leader if the outage was shorter than the lease', async () => {
    const world = new ReplicaCluster();
    const [, follower] = await world.pair();
    const events = eventsOf(follower);
    follower.link = REFUSED;
    await world.run(TIMEOUT / 2);
    follower.link = WORKING;
    await world.run(2 * TIMEOUT);
    expect(events).toEqual([]);
  });
});

describe('the log of a follower says why the lease ended', () => {
  /** Starts a leader and three followers that poll at different times, and returns the followers' reasons. */
  async function withFollowers() {
    const world = new ReplicaCluster();
    const leader = world.start({ label: 'old' });
    await world.run(1.5 * TIMEOUT);
    const reasons: string[] = [];
    const info = (_: unknown, text: string) =>
      reasons.push(...(/old is no longer the leader, because (.*)/.exec(text)?.slice(1) ?? []));
    const followers: SimProcess[] = [];
    for (const _ of [1, 2, 3]) {
      followers.push(world.start({ logger: { info, warn() {}, error() {} } }));
      await world.run(HEARTBEAT / 3);
    }
    await world.run(TIMEOUT);
    return { world, leader, followers, reasons };
  }

  test.each([0, 70, 140])(
    'after a release and after a crash, even if it missed the evidence (%d ms)',
    async (ms) => {
      for (const [end, reason] of [
        [({ replica }: SimProcess) => replica.stop(), 'it released its lease'],
        [(process: SimProcess) => Object.assign(process, { pausedUntil: Infinity }), 'its lease has expired'],
      ] as const) {
        const { world, leader, reasons } = await withFollowers();
        await world.run(ms);
        await Promise.all([end(leader), world.run(2 * TIMEOUT)]);
        expect(reasons).toEqual([reason, reason, reason]);
      }
    },
  );

  test('after a crash, if the successor acts before the lease has expired for the follower', async () => {
    const { world, leader, reasons } = await withFollowers();
    leader.pausedUntil = Infinity;
    await world.run(0.6 * TIMEOUT);
    const entry = JSON.parse(world.record.value ?? '');
    world.record.value = JSON.stringify({ ...entry, writer: 'w', label: 'next', term: entry.term + 1 });
    await world.run(2 * HEARTBEAT);
    expect(reasons).toEqual(Array(3).fill('its lease has expired'));
  });

  test.each([
    ['refused', REFUSED],
    ['unanswered', SILENT],
  ])('unless its own reads are %s', async (_, link) => {
    const { world, leader, followers, reasons } = await withFollowers();
    for (const follower of followers) follower.link = link;
    await world.run(2 * TIMEOUT);
    expect(leader.replica.isLeader()).toBe(true);
    expect(reasons).toEqual(Array(3).fill(UNSEEN));
  });

  test('unless its last read before the expiry has failed', async () => {
    const { world, leader, followers, reasons } = await withFollowers();
    leader.pausedUntil = Infinity;
    await world.run(0.65 * TIMEOUT);
    for (const follower of followers) follower.link = REFUSED;
    await world.run(TIMEOUT);
    expect(reasons).toEqual(Array(3).fill(UNSEEN));
  });

  test('unless it is cut off right after it first reads that lease', async () => {
    const { world } = await withFollowers();
    const info = vi.fn();
    const late = world.start({ logger: { info, warn() {}, error() {} } });
    late.replica.on('makeLeader', () => Object.assign(late, { link: REFUSED }));
    await world.run(2 * TIMEOUT);
    expect(info.mock.lastCall?.[1]).toContain(UNSEEN);
  });

  test('unless a pause has hidden a release', async () => {
    const { world, leader, followers, reasons } = await withFollowers();
    followers[0]!.pausedUntil = world.now + 0.6 * TIMEOUT;
    await Promise.all([leader.replica.stop(), world.run(2 * TIMEOUT)]);
    expect(reasons).toEqual([...Array(2).fill('it released its lease'), 'another replica holds the lease']);
  });

  test('after another replica overwrites the lease in the same term', async () => {
    const { world, reasons } = await withFollowers();
    const entry = JSON.parse(world.record.value ?? '');
    world.record.value = JSON.stringify({ ...entry, writer: 'w', label: 'next' });
    await world.run(2 * HEARTBEAT);
    expect(reasons).toEqual(Array(3).fill('another replica holds the lease'));
  });

  test.each([
    [null, 'the shared record was deleted'],
    [
      encodeEntry({
        state: 'held',
        writer: 'w',
        sequence: 1,
        label: 'restored',
        term: 1,
        timeoutMs: TIMEOUT,
      }),
      'another replica holds the lease',
    ],
  ])('after the record is changed to %s', async (value, reason) => {
    const { world, reasons } = await withFollowers();
    world.record.value = value;
    await world.run(2 * HEARTBEAT);
    expect(reasons).toEqual([reason, reason, reason]);
  });
});
