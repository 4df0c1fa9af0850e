import { describe, expect, test } from 'vitest';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { seeds, sweep, sweepOr } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { LOSE } from '../../support/virtual/network.ts';

forbidUnhandledRejections();

const THREE = [A, B, C];
const FIVE = [...THREE, 'd:1', 'e:1'];
/** Timing options that are scaled to the election timeout in the same proportions as in the presets. */
const DEFAULT_TIMING = { heartbeatMs: L / 5, randomMs: L / 5, staggerMs: L / 10, requestTimeoutMs: L / 10 };

describe.each([
  ['nodes', 'node', {}],
  ['nodes with a registry', 'node', { registry: true }],
  ['RaftHosts that run one Raft group', 'group', {}],
] as const)('a new cluster of %s', (_name, kind, options) => {
  function deployment(more = {}, seed = 1) {
    const random = new SimRandom(seed, 'nodes');
    const all = { members: THREE, ...DEFAULT_TIMING, random: () => random.next(), ...options, ...more };
    return new Deployment(all, kind).keepStores();
  }

  /** Returns the first leader as soon as it is elected, before the other nodes know about it. */
  async function firstLeader(cluster: Deployment, ms = 1.5 * L) {
    await cluster.until(() => cluster.leaders.length > 0, ms);
    return cluster.leaders[0] as string;
  }

  test.each([[THREE], [FIVE]])(
    'survives the loss of its first leader after random starts and restarts (members: %j)',
    async (members) => {
      for (const seed of seeds(15)) {
        const random = new SimRandom(seed, 'operator');
        const cluster = deployment({ members }, seed);
        const pause = () => cluster.world.advance(random.skewed(0.01, 3) * L);
        for (const ip of members) {
          await pause();
          await cluster.start([ip]);
        }
        for (let restarts = random.below(4); restarts > 0; restarts--) {
          await cluster.world.advance(random.next() * L);
          await cluster.start([members[random.below(members.length)] as string]);
        }
        const first = await firstLeader(cluster);
        const rest = members.filter((ip) => ip !== first);
        const lost = [first, ...rest.splice(0, (members.length - 3) / 2)];
        for (const ip of lost) await cluster.crash(ip);
        if (random.chance(0.5)) await cluster.start(rest);
        expect(rest, `seed ${seed}`).toContain(await cluster.leader());
      }
    },
  );

  test('elects a leader within 1.5 election timeouts after the last node starts, despite earlier packet loss', async () => {
    const cluster = deployment();
    cluster.network.treat((_, to) => (cluster.network.serves(to) ? null : LOSE));
    await cluster.start([A, B]);
    await cluster.world.advance(1.2 * L);
    await cluster.start([C]);
    expect(THREE).toContain(await firstLeader(cluster));
  });

  test.each(sweepOr([0, 0.03, 0.5, 2], [0.5]))(
    'elects the node with the highest priority even if one node starts %f election timeouts late',
    async (delay) => {
      for (const late of THREE) {
        const cluster = deployment({ members: [A, { ip: B, priority: 3 }, { ip: C, priority: 2 }] });
        await cluster.start(THREE.filter((ip) => ip !== late));
        await cluster.world.advance(delay * L);
        await cluster.start([late]);
        expect(await firstLeader(cluster)).toBe(B);
      }
    },
  );

  test('survives the loss of its first leader if the last node to start is a witness (priority 0)', async () => {
    const cluster = deployment({ members: [A, B, { ip: C, priority: 0 }] });
    await cluster.start([A, B]);
    await cluster.world.advance(10 * L);
    await cluster.start([C]);
    await cluster.crash(await firstLeader(cluster));
    expect([A, B]).toContain(await cluster.leader());
  });

  test('waits for a member to return if that member stopped before its first save', async () => {
    const cluster = deployment();
    await cluster.start([A, B]);
    await cluster.world.advance(2 * L);
    await cluster.start([C]);
    await cluster.world.advance(L / 2);
    expect(cluster.health(A).text).toContain(`waiting for the startup wait of ${C}`);
    await cluster.stop(C);
    await cluster.start([A]);
    await cluster.world.advance(8 * L);
    expect(cluster.leaders).toEqual([]);
    for (const ip of [A, B]) {
      expect(cluster.health(ip).text).toContain(`${ip} is waiting for ${C}`);
      expect(cluster.messages(ip, 'NO_LEADER').join()).not.toContain('recover');
    }
    await cluster.start([C]);
    expect(THREE).toContain(await firstLeader(cluster));
  });

  test.each(
    sweep([
      ['refuses connections', false],
      ['drops packets', true],
    ]),
  )('warns about a missing node whose address %s', async (_name, isSilent) => {
    const cluster = deployment();
    cluster.network.treat((_, to) => (isSilent && to === C ? LOSE : null));
    await cluster.start([A, B]);
    await cluster.world.advance(1.3 * L);
    expect(cluster.messages(A, 'NO_LEADER')).toEqual([expect.stringContaining(`${A} is waiting for ${C}.`)]);
    await cluster.world.advance(30 * L);
    // A dropped call has not timed out by the early warning, so the regular warning follows with the cause.
    const namesCause = cluster.messages(A, 'NO_LEADER').map((text) => text.includes('has not responded'));
    expect(namesCause).toEqual(isSilent ? [false, true, true] : [true, true]);
    expect(cluster.messages(A, 'NO_LEADER').join()).not.toContain('recover');
  });

  test.each([
    ['before', 1, 1],
    ['after', 0.3 * L, 2],
  ])('names the cause once if calls are first rejected %s the early warning', async (_, replyMs, count) => {
    const cluster = deployment();
    const reply = { code: 'UNAUTHORIZED', message: 'wrong secret' };
    cluster.network.treat((_, to) => (to === A ? null : { does: 'answer', reply, replyMs }));
    await cluster.start([A]);
    await cluster.world.advance(4.9 * L);
    expect(cluster.messages(A, 'NO_LEADER')).toHaveLength(1);
    await cluster.world.advance(0.2 * L);
    expect(cluster.messages(A, 'NO_LEADER').at(-1)).toContain('wrong secret');
    await cluster.world.advance(10 * L);
    expect(cluster.messages(A, 'NO_LEADER')).toHaveLength(count);
    await cluster.world.advance(10 * L);
    expect(cluster.messages(A, 'NO_LEADER')).toHaveLength(count + 1);
  });

  test('does not warn if the nodes start within one election timeout', async () => {
    const cluster = deployment();
    for (const ip of THREE) {
      await cluster.start([ip]);
      await cluster.world.advance(0.45 * L);
    }
    await cluster.leader();
    expect(cluster.warnings.filter(({ code }) => code === 'NO_LEADER')).toEqual([]);
  });

  describe('with `bootstrap: true`', () => {
    test.each([[THREE], [FIVE]])(
      'elects a leader within 1.5 election timeouts if any quorum is running (members: %j)',
      async (members) => {
        for (const first of members.keys()) {
          const quorum = [...members, ...members].slice(first, first + (members.length + 1) / 2);
          const cluster = deployment({ members, bootstrap: true });
          await cluster.start(quorum);
          expect(quorum).toContain(await firstLeader(cluster));
        }
      },
    );

    test('elects a leader promptly even if requests to the missing node are dropped', async () => {
      const cluster = deployment({ bootstrap: true });
      cluster.network.treat((_, to) => (to === C ? LOSE : null));
      await cluster.start([A, B]);
      expect([A, B]).toContain(await firstLeader(cluster));
    });

    test('waits for a late node before the first election', async () => {
      const cluster = deployment({ bootstrap: true });
      await cluster.start([A, B]);
      await cluster.world.advance(0.9 * L);
      await cluster.start([C]);
      await cluster.crash(await firstLeader(cluster));
      expect(THREE).toContain(await cluster.leader());
    });

    test.each(sweepOr([0.5, 1.2, 4], [1.2]))(
      'survives the crash of its first leader, even if only one node sets `bootstrap` and another node starts late (delay: %f election timeouts)',
      async (delay) => {
        for (const first of THREE) {
          const cluster = deployment();
          const [second, last] = THREE.filter((ip) => ip !== first) as [string, string];
          await cluster.start([first], { bootstrap: true });
          await cluster.start([second]);
          await cluster.world.advance(delay * L);
          await cluster.start([last]);
          await cluster.crash(await firstLeader(cluster));
          expect(THREE).toContain(await cluster.leader());
        }
      },
    );

    test('if only one node has the option, the running nodes report which member has not started', async () => {
      const cluster = deployment();
      await cluster.start([A], { bootstrap: true });
      await cluster.start([B]);
      await cluster.world.advance(sweepOr(30, 8) * L);
      for (const ip of [A, B]) {
        expect(cluster.health(ip).text).toMatch(`${ip} is waiting for ${C}.`);
        expect(cluster.messages(ip, 'NO_LEADER').join()).not.toContain('recover');
      }
    });

    test('waits for a late node even if another node has just restarted', async () => {
      const cluster = deployment({ bootstrap: true });
      await cluster.start([A, B]);
      await cluster.world.advance(1.05 * L);
      await cluster.start([B]);
      await cluster.world.advance(0.8 * L);
      await cluster.start([C]);
      await cluster.crash(await firstLeader(cluster));
      expect(THREE).toContain(await cluster.leader());
    });

    test('if at most two of five nodes set this option, the cluster survives two crashes', async () => {
      for (const seed of seeds(40)) {
        const random = new SimRandom(seed, 'operator');
        const cluster = deployment({ members: FIVE }, seed);
        const flagged = FIVE.filter(() => random.chance(0.5)).slice(0, 2);
        for (const ip of [...FIVE, FIVE[random.below(5)] as string]) {
          await cluster.world.advance(random.skewed(0.01, 3) * L);
          await cluster.start([ip], { bootstrap: flagged.includes(ip) });
        }
        const first = await firstLeader(cluster);
        for (const ip of [first, FIVE.find((each) => each !== first) as string]) await cluster.crash(ip);
        expect(await cluster.leader(), `seed ${seed}`).not.toBe(first);
      }
    });

    test('elects a leader promptly if a node starts late and then shuts down', async () => {
      const cluster = deployment({ bootstrap: true });
      await cluster.start([A, B]);
      await cluster.world.advance(0.9 * L);
      await cluster.start([C]);
      await cluster.world.advance(0.3 * L);
      await cluster.stop(C);
      expect([A, B]).toContain(await firstLeader(cluster, 0.6 * L));
    });

    test('elects a leader even if one node can reply to requests but cannot send any', async () => {
      const cluster = deployment({ bootstrap: true });
      cluster.network.treat((from) => (from === C ? LOSE : null));
      await cluster.start(THREE);
      expect([A, B]).toContain(await firstLeader(cluster, 3 * L));
    });

    test.each([A, B])(
      'elects a leader with only a quorum running, even if node %s restarts before the election',
      async (restarted) => {
        const cluster = deployment({ bootstrap: true });
        await cluster.start([A]);
        await cluster.world.advance(0.6 * L);
        await cluster.start([B]);
        await cluster.world.advance(0.7 * L);
        await cluster.start([restarted]);
        expect([A, B]).toContain(await firstLeader(cluster));
      },
    );
  });
});

describe('in a cluster with a registry, before the first election,', () => {
  const deployment = () => new Deployment({ members: THREE, registry: true }).keepStores();

  test('a learner stored at term 0 becomes a voter', async () => {
    const cluster = deployment();
    await cluster.store(A).save({ term: 0, voteFor: A, promisedMs: L });
    for (const ip of [B, C])
      await cluster.store(ip).save({ term: 0, voteFor: ip, promisedMs: L, learner: 7 });
    await cluster.start(THREE);
    await cluster.crash(await cluster.leader());
    expect(THREE).toContain(await cluster.leader());
    expect(cluster.warnings.filter(({ code }) => code === 'LEARNING')).toEqual([]);
  });

  test('a learner stored at term 0 leaves its store unchanged until every peer has answered', async () => {
    const cluster = deployment();
    const state = { term: 0, voteFor: B, promisedMs: L, learner: 7 };
    await cluster.store(B).save(state);
    await cluster.start([A, B]);
    await cluster.world.advance(3 * L);
    expect(await cluster.store(B).open()).toEqual(state);
  });

  test('two nodes with empty stores may vote if the third node has stored a term but no data', async () => {
    const cluster = deployment();
    await cluster.store(A).save({ term: 9, voteFor: A, promisedMs: L });
    await cluster.start(THREE);
    const leader = await cluster.leader();
    expect(cluster.node(leader).fencingToken).toBeGreaterThan(9);
  });

  test('a node with an empty store keeps waiting even if a quorum reports having no data', async () => {
    const cluster = new Deployment({ members: FIVE, registry: true }).keepStores();
    for (const ip of [B, C, 'd:1']) await cluster.store(ip).save({ term: 1, voteFor: 'e:1', promisedMs: L });
    cluster.network.treat((_from, _to, { type }) => (type === 'vote' ? LOSE : null));
    await cluster.start([A, B, C, 'd:1']);
    await cluster.world.advance(4 * L);
    expect(cluster.node(A).metrics().rejoining).toBe(true);
  });
});
