import type { PeerSnapshot } from 'raftbeat';
import { expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import type { RecordedState, Step } from './format.ts';
import { expect as expectation } from './original.ts';
import { same, show } from './outcome.ts';
import { replay } from './replay.ts';
import { ALL_RULES } from './rules.ts';
import { loadState, type World } from './world.ts';

const STEPS = 3_000;
const LOCAL = '10.0.0.1:8848';
const IPS = [LOCAL, '10.0.0.2:8848', '10.0.0.3:8848', '10.0.0.4:8848', '10.0.0.5:8848'] as const;
const PREFIX = 'com.alibaba.nacos.naming.';
const KEYS = ['domains.meta.public##G@@a', 'iplist.public##G@@a', 'iplist.ephemeral.public##G@@a'] as const;

/** Generates random states and steps, including states that a real cluster cannot reach. */
class RandomCases {
  readonly #random: SimRandom;

  constructor(seed: number) {
    this.#random = new SimRandom(seed, 'traces');
  }

  world(): World {
    const random = this.#random;
    const isMember = random.chance(0.85);
    const members = IPS.slice(isMember ? 0 : 1).slice(0, random.pick([1, 1, 2, 3, 5]));
    const peers = Object.fromEntries(members.map((ip) => [ip, this.#peer(ip)]));
    const leader = random.chance(0.7) ? this.#peer(random.pick(IPS)) : null;
    const isEntry = leader !== null && leader.ip in peers && random.chance(0.5);
    const datums = Object.fromEntries(
      KEYS.filter(() => random.chance(0.5)).map((key) => [PREFIX + key, { timestamp: 2, value: 'x' }]),
    );
    const state: RecordedState = {
      leader: isEntry ? (peers[leader.ip] as PeerSnapshot) : leader,
      leaderIsMapEntry: isEntry,
      peers,
      datums,
    };
    const rest = { standalone: false, version: '1.2.1', oldMembers: [], pending: new Map() };
    const localTerm = peers[LOCAL]?.term ?? random.pick([0, 7]);
    return { local: LOCAL, ...rest, localTerm, sendBeatOnly: random.chance(0.1), ...loadState(state) };
  }

  step(): Step {
    const random = this.#random;
    const draws = (length: number) => Array.from({ length }, () => 500 * random.below(10));
    const chance = { draws: draws(8), initDraws: draws(12), outcome: {}, after: { leader: null, peers: {} } };
    return { ...this.#operation(), ...chance } as unknown as Step;
  }

  #operation(): object {
    const random = this.#random;
    const peer = this.#peer(random.pick(IPS));
    const brief = random.pick(KEYS);
    const key = PREFIX + brief;
    const value = { name: 'n', token: 't', instanceList: [{ ip: '1.1.1.1' }] };
    const proxyReply = random.pick([{ status: 200, body: 'ok', contentType: 'a' }, { error: true }]);
    const transport = Object.fromEntries(IPS.map((ip) => [ip, random.pick(['200', '500', 'error'])]));
    const times = random.pick([1, 10, 41]);
    const datums = [{ key: brief.replace('domains.', ''), timestamp: 1 + random.below(3) }];
    return random.pick<object>([
      { op: 'receivedVote', in: { remote: peer } },
      { op: 'receivedBeat', in: { beat: { peer, datums } } },
      { op: 'receivedBeat', in: { beat: { peer: { ...peer, state: 'LEADER' }, datums } } },
      { op: 'makeLeader', in: { candidate: peer } },
      { op: 'decideLeader', in: { candidate: peer } },
      { op: 'masterElectionTick', in: { times } },
      { op: 'heartBeatTick', in: { times } },
      { op: 'getPeer' },
      { op: 'changeMembers', in: { members: [...new Set([peer.ip, random.pick(IPS)])], via: 'changePeers' } },
      { op: 'onPublish', in: { datum: { key, timestamp: 3, value }, source: peer } },
      { op: 'onDelete', in: { key, source: peer } },
      { op: 'signalPublish', in: { key, value, proxyReply }, transport },
      { op: 'signalDelete', in: { key, proxyReply } },
    ]);
  }

  #peer(ip: string): PeerSnapshot {
    const random = this.#random;
    return {
      ip,
      voteFor: random.pick([null, ...IPS]),
      term: random.pick([0, 0, 1, 2, 101, 102, 205]),
      leaderDueMs: 500 * random.below(40),
      heartbeatDueMs: 500 * random.below(10),
      state: random.pick(['FOLLOWER', 'CANDIDATE', 'LEADER']),
    };
  }
}

test('given random states and inputs, raftbeat differs from Nacos only in documented ways', () => {
  const mismatches: object[] = [];
  for (let seed = 1; seed <= STEPS; seed++) {
    const chance = new RandomCases(seed);
    const [world, step] = [chance.world(), chance.step()];
    const ours = replay(structuredClone(world), step);
    const { outcome } = expectation(world, step, ALL_RULES);
    if (!same(ours, outcome)) mismatches.push({ seed, step, actual: show(ours), expected: show(outcome) });
  }
  expect(mismatches.slice(0, 3), `the first of ${mismatches.length} mismatches`).toEqual([]);
});
