// This file has one scenario for each rule in section 6 of the protocol. A scenario fails if its rule is
// broken. The scenarios do not use Vitest, so that they can also run against builds in which a rule is
// removed. `ReplicaCluster` asserts safety throughout.
import assert from 'node:assert/strict';
import { ReplicaCluster, TIMEOUT } from '../virtual/replica-cluster.ts';

const RULES = {
  async 'two replicas with the same label and random numbers do not share the lease'(world) {
    const [leader, follower] = await world.pair({ label: 'worker', random: () => 0.5 });
    assert.equal(follower.replica.leader?.ip, 'worker');
    void leader.replica.stop();
    await world.run(0.3 * TIMEOUT);
    assert.ok(world.leader === follower);
  },
  async 'a healthy leader stays the leader'(world) {
    await world.pair();
    await world.run(5 * TIMEOUT);
    assert.equal(world.tokens.length, 1);
  },
  async "a leader does not renew another replica's entry"(world) {
    const [leader] = await world.pair();
    const foreign = JSON.stringify({ ...JSON.parse(world.record.value ?? ''), writer: 'other' });
    world.record.value = foreign;
    await world.run(TIMEOUT / 2);
    assert.equal(world.record.value, foreign);
    assert.equal(leader.replica.isLeader(), false);
  },
  async "a replica waits for the holder's timeout, not its own"(world) {
    await world.pair();
    world.start({ leaderTimeoutMs: TIMEOUT / 10 });
    await world.run(2 * TIMEOUT);
    assert.equal(world.tokens.length, 1);
  },
  async 'a slow read does not shorten the wait for the lease to expire'(world) {
    const [leader, follower] = await world.pair();
    follower.once({ requestMs: 0.45 * TIMEOUT });
    await world.run(TIMEOUT / 2);
    leader.pausedUntil = Infinity;
    await world.run(2 * TIMEOUT);
    assert.ok(world.leader === follower);
  },
  async 'a failed swap does not extend the lease'(world) {
    const [leader, follower] = await world.pair();
    leader.link = () => ({ fails: 'before' });
    await world.run(1.3 * TIMEOUT);
    assert.ok(world.leader === follower);
  },
  async 'a lost reply does not depose the leader'(world) {
    const [leader] = await world.pair();
    leader.once({ fails: 'after' });
    await world.run(3 * TIMEOUT);
    assert.equal(world.tokens.length, 1);
  },
  async 'a stopping leader renews the lease until its job has ended, then releases it'(world) {
    const [leader, follower] = await world.pair();
    void follower.replica.whileLeader(() => {});
    void leader.replica.whileLeader(() => world.sleep(2.5 * TIMEOUT));
    await world.run(10);
    void leader.replica.stop();
    await world.run(2.4 * TIMEOUT);
    assert.equal(world.tokens.length, 1);
    await world.run(0.4 * TIMEOUT);
    assert.ok(world.leader === follower);
  },
  async 'a deleted record counts as held, even for a replica that found it missing before'(world) {
    const early = world.start();
    await world.run(10);
    early.pausedUntil = world.now + 2 * TIMEOUT + 1;
    await world.pair();
    world.record.value = null;
    await world.run(0.9 * TIMEOUT);
    assert.equal(world.tokens.length, 1);
    await world.run(TIMEOUT);
    assert.equal(world.tokens.length, 2);
  },
  async 'a replica that has seen a later term waits a full timeout for a released lease from a backup'(
    world,
  ) {
    const [first, second] = await world.pair();
    void first.replica.stop();
    await world.run(5);
    const backup = world.record.value;
    assert.match(backup ?? '', /released/);
    await world.run(TIMEOUT / 2);
    const witness = world.start();
    await world.run(TIMEOUT / 2);
    second.pausedUntil = Infinity;
    world.record.value = backup;
    await world.run(2 * TIMEOUT);
    assert.equal(world.tokens.length, 3);
    assert.deepEqual(
      witness.warnings.map(({ code }) => code),
      ['RECORD_ROLLED_BACK'],
    );
  },
  async 'after a graceful shutdown, a new replica leads within a tenth of a timeout'(world) {
    const first = world.start();
    await world.run(1.5 * TIMEOUT);
    void first.replica.stop();
    await world.run(10);
    const second = world.start();
    await world.run(0.1 * TIMEOUT);
    assert.ok(world.leader === second);
  },
  async 'a leader that resigns leaves the lease to another replica'(world) {
    const [leader, follower] = await world.pair();
    follower.pausedUntil = world.now + 0.8 * TIMEOUT;
    void leader.replica.resign();
    await world.run(0.9 * TIMEOUT);
    assert.ok(world.leader === follower);
  },
  async 'no replica reports a leader while writes commit but their replies are lost'(world) {
    const pair = await world.pair();
    for (const process of pair) process.link = (call) => (call === 'swap' ? { replyMs: Infinity } : {});
    pair[0].pausedUntil = world.now + 2 * TIMEOUT;
    await world.run(2 * TIMEOUT);
    for (let step = 0; step < 100; step++) {
      await world.run(TIMEOUT / 20);
      for (const { replica } of pair)
        assert.deepEqual([replica.leader, replica.metrics().health.ok], [null, false]);
    }
    assert.equal(pair[1].warnings.filter(({ code }) => code === 'RECORD_UNAVAILABLE').length, 1);
  },
  async 'tokens increase after the record and all replicas are lost'(world) {
    for (const process of await world.pair()) process.pausedUntil = Infinity;
    world.record.value = null;
    world.start();
    await world.run(2 * TIMEOUT);
    assert.equal(world.tokens.length, 2);
  },
  async 'a hung call is abandoned in time to keep the lease'(world) {
    const [leader] = await world.pair();
    leader.once({ replyMs: Infinity });
    await world.run(3 * TIMEOUT);
    assert.ok(world.leader === leader);
    assert.equal(world.tokens.length, 1);
  },
  async 'a leader sends a slow database one call at a time, and skips outdated heartbeats'(world) {
    const [leader] = await world.pair({ heartbeatMs: TIMEOUT / 20 });
    leader.link = () => ({ requestMs: 0.2 * TIMEOUT, replyMs: 0.2 * TIMEOUT });
    leader.calls = 0;
    await world.run(4 * TIMEOUT);
    assert.ok(leader.calls <= 10);
    assert.ok(world.leader === leader);
    assert.equal(world.tokens.length, 1);
  },
  async "a candidate that lost with a higher term follows the winner and reports the record's term"(world) {
    const loser = world.start({ wallOffsetMs: 25_000 });
    loser.link = (call) => (call === 'swap' ? { requestMs: 0.1 * TIMEOUT } : {});
    const winner = world.start();
    winner.link = () => ({ requestMs: world.now > 10 ? 70 : 1 });
    await world.run(2 * TIMEOUT);
    assert.equal(loser.replica.metrics().electionsBegun, 1);
    assert.equal(loser.replica.state, 'FOLLOWER');
    assert.equal(loser.replica.leader?.ip, winner.replica.label);
    assert.equal(loser.replica.term, winner.replica.fencingToken);
  },
  async 'a replica uses the record through a dedicated connection, and closes it when it stops'(world) {
    let open = 0;
    const hang = (): Promise<never> => new Promise(() => {});
    const { record } = world;
    const dedicated = () => {
      open++;
      return { read: record.read.bind(record), swap: record.swap.bind(record), close: () => void open-- };
    };
    const [leader] = await world.pair({ record: { read: hang, swap: hang, dedicated } });
    void leader.replica.stop();
    await world.run(10);
    assert.equal(open, 1);
  },
  async 'after an outage, the holder leads again although a follower reconnects first'(world) {
    const [holder, follower] = await world.pair();
    for (const process of [holder, follower]) {
      process.link = () => ({ fails: 'before' });
      await world.run(0.7 * TIMEOUT);
    }
    for (const process of [follower, holder]) {
      process.link = () => ({});
      await world.run(TIMEOUT / 2);
    }
    assert.ok(world.leader === holder);
  },
} satisfies Record<string, (world: ReplicaCluster) => Promise<void>>;

export type RuleName = keyof typeof RULES;
export const RULE_NAMES = Object.keys(RULES) as readonly RuleName[];

export function checkRule(name: RuleName): Promise<void> {
  return RULES[name](new ReplicaCluster());
}
