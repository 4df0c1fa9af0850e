import {
  type LogFields,
  type Logger,
  MemoryNetwork,
  RaftError,
  RaftNode,
  type RaftWarning,
  type Transport,
} from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { RuntimeOptions } from '../../../../src/runtime/options/options.ts';
import { A, B, C, H, L, LEASE, TIMING } from '../../../support/constants.ts';
import { forbidUnhandledRejections } from '../../../support/promises.ts';
import { slowTest } from '../../../support/sweeps.ts';
import { HostCluster, namesOf } from '../../../support/virtual/host-cluster.ts';
import { Network, TestTransport } from '../../../support/virtual/network.ts';
import { smallNumbers } from '../../../support/virtual/node-cluster.ts';
import { World } from '../../../support/virtual/time.ts';

forbidUnhandledRejections();
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

function createNode(options: RuntimeOptions) {
  const raft = new RaftNode(options);
  return { raft, elector: raft };
}

function createHost(options: RuntimeOptions) {
  const raft = new RaftHost({ ...options, balance: false });
  for (const name of namesOf(3)) raft.group(name);
  return { raft, elector: raft.group('g0') };
}

function recordingLogger() {
  const entries: (LogFields & { level: string; message: string })[] = [];
  const at = (level: string) => (fields: LogFields, message: string) =>
    entries.push({ ...fields, level, message });
  return { entries, logger: { info: at('info'), warn: at('warn'), error: at('error') } };
}

describe.each([
  ['RaftNode', createNode],
  ['RaftHost', createHost],
] as const)('%s', (_, create) => {
  function observed(options: RuntimeOptions) {
    const { raft, elector } = create(options);
    const problems: (RaftWarning | RaftError)[] = [];
    for (const event of ['warning', 'error'] as const)
      (raft as RaftNode).on(event, (problem: RaftWarning | RaftError) => void problems.push(problem));
    return {
      ip: options.ip,
      raft,
      elector,
      problems,
      codes: () => problems.map(({ code }) => code),
      health: () => raft.metrics().health,
    };
  }

  function setUp() {
    const world = new World();
    const network = new Network(world);
    const random = smallNumbers();
    const add = async (ip: string, options: Partial<RuntimeOptions> = {}) => {
      const clock = world.host();
      const transport = new TestTransport(network, clock);
      const member = observed({ ...TIMING, ip, members: [A, B, C], clock, transport, random, ...options });
      await member.raft.start();
      return { ...member, clock };
    };
    return { world, network, add };
  }

  async function elected(options: Partial<RuntimeOptions> = {}) {
    const cluster = setUp();
    const members = [{ ip: A, priority: 2 }, B, C];
    const add = (ip: string) => cluster.add(ip, { members, ...options });
    const [a, b, c] = await Promise.all([add(A), add(B), add(C)]);
    await cluster.world.advance(2 * L);
    expect(a.elector.isLeader()).toBe(true);
    return { ...cluster, add, a, b, c };
  }

  test('reports a healthy cluster', async () => {
    const { a, b } = await elected();
    const healthy = { ok: true, missing: [], nonVoting: [], eventLoopDelay: null };
    expect(a.health()).toMatchObject({ ...healthy, failuresTolerated: 1 });
    expect(b.health()).toMatchObject({ ...healthy, failuresTolerated: null });
    expect(a.raft.metrics().leaseLeftMs).toBeGreaterThan(LEASE - 2 * H);
    expect(b.raft.metrics().leaseLeftMs).toBe(0);
  });

  test.each(['the lease expires during a pause', 'a shutdown begins'])(
    'stops reporting itself as the leader when %s',
    async (when) => {
      const { world, a } = await elected();
      const view = () => [a.elector.leaseLeftMs, a.elector.leader?.ip, a.elector.fencingToken];
      expect(view()).toEqual([a.raft.metrics().leaseLeftMs, A, 1]);
      a.clock.stall();
      if (when === 'a shutdown begins') void a.raft.stop();
      else await world.advance(L);
      expect(view()).toEqual([0, undefined, null]);
    },
  );

  test('reports a stopped member as missing, and gives the cause', async () => {
    const { world, a, b } = await elected();
    await b.raft.stop();
    expect([b.health().ok, b.clock.timers]).toEqual([false, 0]);
    await world.advance(2 * L);
    expect(a.health()).toMatchObject({ ok: false, failuresTolerated: 0, missing: [B] });
    expect(a.health().text).toContain(`no node is listening at ${B}`);
  });

  slowTest('stays healthy when one heartbeat is lost', async () => {
    const { world, network, a } = await elected();
    const heal = network.isolate(B);
    await world.advance(H);
    heal();
    expect(await world.until(() => !a.health().ok, 2 * L)).toBe(false);
  });

  test('reports a member as missing if the member rejects every heartbeat', async () => {
    const { world, network, a } = await elected();
    network.treat((_, to) =>
      to === B ? { does: 'answer', reply: { code: 'BUSY', message: 'full' } } : null,
    );
    await world.advance(2 * L);
    expect(a.health()).toMatchObject({ ok: false, failuresTolerated: 0, missing: [B] });
  });

  test('counts a wiped member as available only after the member can vote again', async () => {
    const { world, network, add, a, b } = await elected();
    await b.raft.stop();
    await add(B);
    await world.advance(3 * H);
    expect(a.health()).toMatchObject({ ok: false, failuresTolerated: 0, nonVoting: [B] });
    expect(await network.receive(B, { type: 'state' })).toMatchObject({
      rejoining: true,
      startupWaitMs: L - 3 * H,
    });
    await world.advance(L);
    expect(a.health()).toMatchObject({ ok: true, failuresTolerated: 1 });
    expect(await network.receive(B, { type: 'state' })).toMatchObject({ rejoining: false, startupWaitMs: 0 });
  });

  test('reports a failed job without sending the error message to peers', async () => {
    const { world, network, add } = setUp();
    const a = await add(A, { members: [A] });
    void a.elector.whileLeader(() => Promise.reject(new Error('hunter2')), { retry: true });
    await world.advance(H);
    expect(a.health()).toMatchObject({
      ok: true,
      jobFaults: [{ message: expect.stringContaining('hunter2') }],
    });
    for (const type of ['state', 'metrics']) {
      const reply = await network.receive(A, { type });
      expect(reply).toMatchObject({ health: { jobFaults: [{ state: 'retrying' }] } });
      expect(JSON.stringify(reply)).not.toContain('hunter2');
    }
  });

  slowTest('does not warn about a failover', async () => {
    const { world, network, b, c } = await elected();
    network.isolate(A);
    await world.advance(8 * L);
    expect([...b.problems, ...c.problems]).toEqual([]);
  });

  slowTest('repeats the NO_LEADER warning at growing intervals while there is no quorum', async () => {
    const { world, a, b, c } = await elected();
    await Promise.all([b.raft.stop(), c.raft.stop()]);
    await world.advance(24 * L);
    expect(a.problems).toEqual([{ code: 'NO_LEADER', message: a.health().text }]);
    expect(a.health()).toMatchObject({ ok: false, failuresTolerated: 0, missing: [B, C] });
    expect(a.health().text).toMatch(/No quorum: 1 of 3.*raftbeat recover/);
    await world.advance(10 * L);
    expect(a.codes()).toEqual(['NO_LEADER', 'NO_LEADER']);
    await Promise.all([b.raft.start(), c.raft.start()]);
    expect(await world.until(() => a.health().ok, 10 * L)).toBe(true);
  });

  test('a node with priority 0 still reports a lost quorum', async () => {
    const { world, network, c } = await elected({
      members: [{ ip: A, priority: 2 }, B, { ip: C, priority: 0 }],
    });
    network.isolate(C);
    await world.advance(5 * L);
    expect(c.health().missing).toEqual([A, B]);
  });

  test('suggests `bootstrap` if missing nodes delay the first election', async () => {
    const { world, add } = setUp();
    const a = await add(A);
    await world.advance(5 * L);
    expect(a.problems).toMatchObject([
      { code: 'NO_LEADER', message: expect.stringMatching(/b:1, c:1.*bootstrap/) },
    ]);
  });

  test.each([
    ['UNAUTHORIZED', 'same secret'],
    ['UNKNOWN_PEER', 'same list'],
    ['REJOINING', `${B} has an empty store`],
  ])('when peers reject requests with %s, the NO_LEADER warning explains the cause', async (code, advice) => {
    const { world, network, add } = setUp();
    network.treat(() => ({ does: 'answer', reply: { code, message: 'no' } }));
    const a = await add(A);
    await world.advance(5 * L);
    expect(a.problems).toEqual([{ code: 'NO_LEADER', message: expect.stringContaining(advice) }]);
  });

  slowTest('a node warns if a peer does not list it as a member', async () => {
    const { world, add } = setUp();
    const [, b] = await Promise.all([add(A, { members: [A] }), add(B), add(C)]);
    await world.advance(5 * L);
    expect(b.problems).toEqual([
      { code: 'NO_LEADER', message: expect.stringContaining(`${A} does not list`) },
    ]);
  });

  test("logs a single warning about an unknown peer, including the peer's member list", async () => {
    const { world, add } = setUp();
    const a = await add(A, { members: [A] });
    await add(B, { members: [B, { ip: A, observer: true }] });
    await world.advance(3 * L);
    expect(a.problems).toEqual([{ code: 'STRANGER', message: expect.stringContaining(`lists ${B}, ${A};`) }]);
  });

  test('reports DUPLICATE_PEER when another process uses the same node id', async () => {
    const { world, add } = setUp();
    const first = await add(A);
    await add(A);
    await world.advance(6 * L);
    expect(first.codes()).toEqual(['NO_LEADER', 'DUPLICATE_PEER']);
  });

  test("emits the transport's warnings, and a NO_MEMBERS warning when no members are configured", async () => {
    const transport: Transport = {
      start: async (_ip, _receive, _failed, warn) => warn?.({ code: 'NO_AUTHENTICATION', message: '' }),
      request: async () => null,
      stop: async () => {},
    };
    const { raft, codes } = observed({ ip: A, transport, clock: new World().host() });
    await raft.start();
    expect(codes()).toEqual(['NO_AUTHENTICATION', 'NO_MEMBERS']);
  });

  test.each([
    [[A, B], ['EVENT_LOOP_DELAY']],
    [[A], []],
  ])(
    'keeps health.ok true after the event loop was blocked (members: %j, expected warnings: %j)',
    async (members, expected) => {
      vi.useFakeTimers();
      let blockedMs = 0;
      const now = performance.now.bind(performance);
      vi.spyOn(performance, 'now').mockImplementation(() => now() + blockedMs);
      const network = new MemoryNetwork();
      const all = members.map((ip) => observed({ ...TIMING, ip, members, transport: network.transport() }));
      await Promise.all(all.map(({ raft }) => raft.start()));
      await vi.advanceTimersByTimeAsync(4 * L);
      expect(all.flatMap(({ codes }) => codes())).toEqual([]);
      blockedMs = 1.5 * L;
      await vi.advanceTimersByTimeAsync(5 * L);
      for (const { codes, health } of all) {
        const isDelayed = expected.length > 0;
        const { ok, eventLoopDelay, text } = health();
        expect(codes()).toEqual(expected);
        expect([ok, eventLoopDelay !== null, text.includes('event loop')]).toEqual([
          true,
          isDelayed,
          isDelayed,
        ]);
      }
    },
  );

  describe('logging', () => {
    async function unobserved(logger: Logger | undefined) {
      const stderr = vi.spyOn(console, 'error').mockImplementation(() => {});
      const world = new World();
      const { raft, elector } = create({ ip: A, clock: world.host(), logger });
      await raft.start();
      await world.advance(L);
      const cause = Object.assign(new Error('denied'), { password: 'hunter2' });
      (raft as RaftNode).emit('warning', { code: 'NO_LEADER', message: 'first' });
      (elector as RaftNode).emit('error', new RaftError('JOB_FAILED', 'second', { cause }));
      await world.advance(L);
      return { stderr, elector };
    }

    test('leader changes are logged, but heartbeats are not', async () => {
      const { entries, logger } = recordingLogger();
      const { world, network } = await elected({ logger });
      network.isolate(B);
      await world.advance(2 * L);
      expect(entries.filter(({ node, group = 'g0' }) => node === B && group === 'g0')).toMatchObject([
        { level: 'info', event: 'start' },
        { level: 'info', event: 'makeLeader', leader: A, term: 1 },
        { level: 'info', event: 'leaderLost', leader: A, term: 1 },
      ]);
    });

    test('when a logger is configured, warnings and errors go to the logger instead of stderr', async () => {
      const { entries, logger } = recordingLogger();
      const { stderr } = await unobserved(logger);
      expect(entries.filter(({ level }) => level !== 'info')).toMatchObject([
        { level: 'warn', node: A, code: 'NO_LEADER' },
        { level: 'error', node: A, code: 'JOB_FAILED', stack: expect.stringContaining('denied') },
      ]);
      expect(JSON.stringify(entries)).not.toContain('hunter2');
      expect(stderr).not.toHaveBeenCalled();
    });

    const fail = (): never => {
      throw new Error('log stream closed');
    };
    test.each([
      ['is absent', undefined],
      ['throws', fail],
      ['returns a rejected promise', async () => fail()],
    ])('messages go to stderr if the logger %s', async (_, log) => {
      const { stderr, elector } = await unobserved(log && { info: log, warn: log, error: log });
      expect(elector.isLeader()).toBe(true);
      expect(stderr.mock.calls).toEqual([
        [expect.stringContaining('NO_LEADER')],
        [expect.stringContaining('JOB_FAILED')],
      ]);
    });

    test('a logger without an `info`, `warn` or `error` method is rejected', () => {
      expect(() => create({ ip: A, logger: { info() {} } as never })).toThrow(/logger.*warn/);
    });
  });
});

describe('RaftHost', () => {
  test('rate-limits log messages about groups, and counts the suppressed messages', async () => {
    const { entries, logger } = recordingLogger();
    const cluster = new HostCluster([A], { groups: 200, logger });
    await cluster.elect();
    expect(entries).toHaveLength(10);
    await cluster.advance(10_000);
    cluster.group(A, 'late');
    await cluster.advance(L);
    expect(entries.slice(10)).toMatchObject([{ group: 'late', suppressed: 190 }]);
  });

  test('reports a health problem when the other hosts have not opened one of the groups', async () => {
    const cluster = new HostCluster([A, B, C], { groups: 1 });
    await cluster.elect();
    const { leader, others } = cluster.rolesOf('g0');
    await cluster.group(others[0].ip).leave();
    await cluster.advance(L);
    expect(leader.raft.metrics().health).toMatchObject({ failuresTolerated: 0, nonVoting: [others[0].ip] });
    await cluster.group(others[1].ip).leave();
    await cluster.advance(4 * L);
    expect(leader.raft.metrics()).toMatchObject({
      leaderless: 1,
      health: { text: expect.stringMatching(/g0.*opened/) },
    });
    await cluster.group(leader.ip).leave();
    expect(leader.raft.metrics()).toMatchObject({ leaderless: 0, health: { ok: true } });
  });
});
