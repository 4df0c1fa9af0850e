import type { RaftNode, RaftWarning } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { lostFromExchange, lostFromRequest } from '../../../../src/runtime/health/lost-fields.ts';
import { A, B, C, H, L } from '../../../support/constants.ts';
import { candidate, leaderOf } from '../../../support/core/helpers.ts';
import { sweep, sweepOr } from '../../../support/sweeps.ts';
import { HostCluster } from '../../../support/virtual/host-cluster.ts';
import { LOSE } from '../../../support/virtual/network.ts';
import { NodeCluster, registryCluster, smallNumbers } from '../../../support/virtual/node-cluster.ts';

type Damage = (message: unknown) => unknown;

/** Passes every field of a message through `change`, and drops the field if that returns undefined. */
function eachField(change: (value: unknown, name: string) => unknown): Damage {
  return (message) => JSON.parse(JSON.stringify(message), (name, value) => change(value, name));
}

const snakeCase: Damage = (message) =>
  JSON.parse(JSON.stringify(message).replace(/(?<=[a-z])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));

const MISTAKES: readonly (readonly [string, Damage, RegExp])[] = [
  ['no JSON.parse', (message) => JSON.stringify(message), /expected an object, got "/],
  ['undecoded bytes', (message) => Buffer.from(JSON.stringify(message)), /got undecoded bytes/],
  ['a missing body', () => undefined, /expected an object, got undefined/],
  ['a serialized promise', () => ({}), /got undefined/],
  ['an envelope', (data) => ({ code: 200, data }), /got undefined/],
  ['an argument list', (message) => [message], /got an array/],
  ['terms as strings', eachField((value, name) => (name === 'term' ? `${value}` : value)), /term: .*got "\d/],
  ['BigInt terms', eachField((value, name) => (name === 'term' ? BigInt(`${value}`) : value)), /got \dn/],
  [
    'booleans as numbers',
    eachField((value) => (typeof value === 'boolean' ? +value : value)),
    /true or false/,
  ],
  ['an enum as a number', eachField((value, name) => (name === 'state' ? 1 : value)), /state: .*got 1/],
  ['dropped zeros', eachField((value) => value || undefined), /got undefined/],
  ['snake_case names', snakeCase, /leaderDueMs/],
];

function createNodes(members: readonly string[], isNew: boolean) {
  const cluster = new NodeCluster(members, { random: smallNumbers(), ...(isNew && { stored: null }) });
  const processes = cluster.peers.map((peer) => ({
    ...peer,
    raft: peer.node,
    elector: peer.node,
    clock: peer.host,
  }));
  return { cluster, processes };
}

function createHosts(members: readonly string[], isNew: boolean) {
  const cluster = new HostCluster(members, { groups: 1, empty: isNew, random: smallNumbers() });
  const processes = cluster.sites.map((site) => ({
    ...site,
    elector: site.raft.group('g0'),
    clock: site.process,
  }));
  return { cluster, processes };
}

describe.each(
  sweep([
    ['nodes', createNodes],
    ['hosts', createHosts],
  ] as const),
)('%s', (_kind, create) => {
  /** @param schema changes every request and reply, from the start */
  async function start(members: readonly string[], isNew = false, schema?: Damage) {
    const { cluster, processes } = create(members, isNew);
    const all = processes.map((process) => {
      if (schema !== undefined) {
        const request = process.transport.request.bind(process.transport);
        process.transport.request = (to, sent, options) =>
          request(to, schema(sent) as never, options).then(schema);
      }
      const warnings: RaftWarning[] = [];
      (process.raft as RaftNode).on('warning', (warning) => warnings.push(warning));
      return { ...process, warnings, health: () => process.raft.metrics().health };
    });
    cluster.network.onLeaving = () => {};
    await cluster.start();
    return { cluster, all };
  }

  async function expectReport(direction: string, isNew: boolean, damage: Damage, detail: RegExp) {
    const { cluster, all } = await start([A, B, C], isNew);
    if (direction === 'reply') cluster.network.treat(() => ({ does: 'carry', alter: damage }));
    else
      for (const {
        ip,
        clock,
        transport: { receive },
      } of all)
        if (receive !== null) cluster.network.attach(ip, clock, (raw, from) => receive(damage(raw), from));
    await cluster.advance(5.5 * L);
    for (const { warnings, health } of all) {
      expect(warnings.filter(({ code }) => code === 'BAD_MESSAGE').length).toBeLessThanOrEqual(2);
      for (const text of [warnings[0]?.message, health().text]) {
        expect(text).toMatch(new RegExp(`${direction} (from|to) [abc]:1 arrived malformed`));
        expect(text).toMatch(detail);
        expect(text).not.toMatch(/Start or|bootstrap|recover/);
      }
    }
  }

  describe.each(sweepOr([true, false], [true]))('the first warning and health (new cluster: %s)', (isNew) => {
    describe.each(['request', 'reply'])('explain a %s with', (direction) => {
      test.each(sweepOr(MISTAKES, MISTAKES.slice(0, 2)))('%s', (_name, damage, detail) =>
        expectReport(direction, isNew, damage, detail),
      );
    });
  });

  test('dropped empty arrays are explained, although votes succeed', () => {
    const damage = eachField((value) => (Array.isArray(value) && value.length === 0 ? undefined : value));
    return expectReport('request', false, damage, /expected an array/);
  });

  test('a schema that lacks an optional field is explained', () => {
    const damage = eachField((value, name) => (name === 'id' ? undefined : value));
    return expectReport('reply', true, damage, /reply\.id/);
  });

  const without = (...fields: readonly string[]): Damage =>
    eachField((value, name) => (fields.includes(name) ? undefined : value));

  test.each(['sentAt', 'leaderTimeoutMs', 'preVote', 'round', 'revision', 'voteFor'])(
    'a schema without %s is reported by that name',
    async (field) => {
      const { cluster, all } = await start([A, B, C], false, without(field));
      await cluster.advance(3 * L);
      const reports = all.flatMap(({ warnings }) => warnings).filter(({ code }) => code === 'BAD_MESSAGE');
      expect(reports.length).toBeGreaterThan(0);
      for (const { message } of reports) expect(message).toMatch(new RegExp(`malformed \\(.*\\b${field}\\b`));
    },
  );

  test.each([
    ['lacks both preVote and round', without('preVote', 'round')],
    [
      'fills in round',
      eachField((value) => (Object(value).granted ? { round: 0, ...Object(value) } : value)),
    ],
  ])('a schema that %s is reported', async (_what, schema) => {
    const { cluster, all } = await start([A, B, C], false, schema);
    await cluster.advance(3 * L);
    expect(all.flatMap(({ warnings }) => warnings)).toContainEqual({
      code: 'BAD_MESSAGE',
      message: expect.stringContaining('preVote or round'),
    });
  });

  test.each([
    ['without transfer is reported', without('transfer'), [expect.stringContaining('request.transfer')]],
    ['with every field is not reported', without(), []],
  ])('at the first handover, a schema %s', async (_what, schema, expected) => {
    const { cluster, all } = await start([A, B, C], false, schema);
    await cluster.advance(2 * L);
    const messages = () => all.flatMap(({ warnings }) => warnings.map(({ message }) => message));
    expect(messages()).toEqual([]);
    void all.find(({ elector }) => elector.isLeader())?.elector.resign();
    await cluster.advance(H);
    expect(messages()).toEqual(expected);
  });

  test.each<[string, Damage]>([
    [
      'shortens ids to 16 bits',
      eachField((value, name) => (name === 'id' ? Number(value) % 2 ** 16 : value)),
    ],
    ['drops ids', without('id')],
    ['fills in defaults', (message) => ({ ip: '', sender: '', replies: [], ...Object(message) })],
    ['rejects requests, with defaults', () => ({ code: 'BUSY', message: '', ip: '', replies: [] })],
  ])('a schema that %s does not look like a duplicate node id', async (_what, schema) => {
    const { cluster, all } = await start([A, B, C], false, schema);
    await cluster.advance(2 * L);
    expect(all.flatMap(({ raft }) => Object.keys(raft.metrics().errors))).toEqual([]);
  });

  test('the sender and the receiver both report a damaged heartbeat', async () => {
    const { cluster, all } = await start([A, B, C]);
    await cluster.advance(2 * L);
    const leader = all.find(({ elector }) => elector.isLeader())!;
    const { ip, clock, transport, warnings } = all.find((other) => other !== leader)!;
    const damage = eachField((value) => (typeof value === 'number' ? `${value}` : value));
    cluster.network.attach(ip, clock, (raw) => transport.receive!(damage(raw), 'a proxy'));
    await cluster.advance(L / 2);
    expect([...leader.warnings, ...warnings].map(({ message }) => message)).toEqual([
      expect.stringContaining(`a request to ${ip} arrived malformed`),
      expect.stringContaining(`a request from ${leader.ip} arrived malformed`),
    ]);
  });

  /** Elects one of five, whose requests for `missed` then reach `reached`. */
  async function withStaleAddress() {
    const { cluster, all } = await start([A, B, C, 'd:1', 'e:1']);
    await cluster.advance(2 * L);
    const leader = all.find(({ elector }) => elector.isLeader());
    const [reached, missed] = all.filter((other) => other !== leader).map(({ ip }) => ip);
    if (!leader || !reached || !missed) throw new Error('there is no leader');
    const stale = new Map([[missed, reached]]);
    const request = leader.transport.request.bind(leader.transport);
    leader.transport.request = (to, ...rest) => request(stale.get(to) ?? to, ...rest);
    return { cluster, all, leader, reached, stale, text: `${reached} answered a request for ${missed}` };
  }

  test('a follower that answers for two members does not give a minority a leader', async () => {
    const { cluster, all, leader, reached, text } = await withStaleAddress();
    const minority = [leader.ip, reached];
    cluster.network.treat((from, to) => (minority.includes(from) === minority.includes(to) ? null : LOSE));
    await cluster.advance(4 * L);
    const leaders = all.filter(({ elector }) => elector.isLeader());
    expect(leaders.map(({ ip }) => minority.includes(ip))).toEqual([false]);
    expect(leader.health().text).toContain(text);
  });

  test('a stale address causes one warning, and bad health until it is corrected', async () => {
    const { cluster, leader, stale, text } = await withStaleAddress();
    await cluster.advance(1.5 * L);
    expect(leader.warnings).toEqual([{ code: 'BAD_MESSAGE', message: expect.stringContaining(text) }]);
    expect(leader.health()).toMatchObject({ ok: false, missing: [...stale.keys()] });
    stale.clear();
    await cluster.advance(L / 2);
    expect(leader.health().ok).toBe(true);
  });

  test('replies under an unlisted alias count', async () => {
    const { cluster, all } = await start([A, B]);
    const alter = eachField((value, name) => (name === 'ip' ? 'alias:1' : value));
    cluster.network.treat(() => ({ does: 'carry', alter }));
    await cluster.until(() => all.some(({ elector }) => elector.isLeader()));
    expect(all.flatMap(({ warnings }) => warnings)).toEqual([]);
  });

  test('only a transport whose stop() hangs causes a warning', async () => {
    const { cluster, all } = await start([A, B]);
    for (const { ip, transport, raft } of all) {
      if (ip === A) transport.stop = () => new Promise(() => {});
      void raft.stop();
    }
    await cluster.advance(10 * L);
    expect(all.map(({ warnings }) => warnings.map(({ code }) => code))).toEqual([['STOP_DELAYED'], []]);
  });
});

test('a leader that denies its vote to the successor of an earlier transfer is not reported', () => {
  const request = { type: 'vote', peer: candidate(B, 2), transfer: true } as const;
  expect(lostFromExchange(request, { ...leaderOf(A, 3), granted: false, promiseMs: L })).toBeNull();
});

test('a voter that is bound by an earlier promise is not reported in an ordinary election', () => {
  const request = { type: 'vote', peer: candidate(B, 2) } as const;
  expect(lostFromExchange(request, { ...candidate(A, 1), granted: false, promiseMs: L })).toBeNull();
});

test('the receiver of a pre-vote reports a missing round', () => {
  const request = {
    type: 'vote',
    peer: candidate(B, 2),
    preVote: true,
    revision: { term: 0, seq: 0 },
  } as const;
  expect(lostFromRequest(request)).toBe('request.round is missing');
});

test("a member's request of an unknown type is not blamed on the transport", async () => {
  const cluster = new NodeCluster();
  await cluster.start();
  const { transport, events } = cluster.peer(A);
  expect(await transport.receive?.({ type: 'fromTheFuture' }, B)).toMatchObject({ code: 'UNSUPPORTED' });
  expect(events).toEqual([]);
});

test('a transport that loses the data of heartbeats is reported', async () => {
  const { cluster, leader } = await registryCluster();
  const warnings: string[] = [];
  leader.node.on('warning', ({ message }) => warnings.push(message));
  const alter = eachField((value, name) => (name === 'data' ? undefined : value));
  cluster.network.treat(() => ({ does: 'carry', alter }));
  await cluster.advance(H);
  expect(warnings).toEqual(
    Array(2).fill(expect.stringMatching(/^a message to or from .*reply\.data is missing/)),
  );
});

test.each([
  ['has no registry', {}, {}],
  ['may be ignoring a second cluster', { founder: { ip: A, id: 7 } }, { store: 1 }],
])('a reply without data is not reported if the follower %s', (_why, sent, received) => {
  const request = { type: 'beat', peer: leaderOf(A, 1), datums: [], data: {} as never, ...sent } as const;
  expect(lostFromExchange(request, { ...candidate(B, 1), ...received })).toBeNull();
});

test('a heartbeat in the Nacos format is not reported', () => {
  const request = { type: 'beat', peer: leaderOf(A, 1), datums: [] } as const;
  expect([lostFromRequest(request), lostFromExchange(request, candidate(B, 1))]).toEqual([null, null]);
});

test.each([
  ['too long', 'x'.repeat(1_025)],
  ['a number', 7],
  ['undefined', undefined],
])('a key that is %s fails readDatum on a follower, and the transport is not blamed', async (_what, key) => {
  const { cluster, followers } = await registryCluster();
  const [{ node }] = followers;
  await expect(cluster.settle(node.readDatum(key as string))).rejects.toMatchObject({
    code: 'BAD_REQUEST',
    message: expect.stringMatching(/^key must be a string of at most 1024 characters, got /),
  });
  expect(await cluster.settle(node.readDatum('x'.repeat(1_024)))).toBeNull();
  expect(cluster.peers.flatMap(({ events }) => events)).not.toContain('warning BAD_MESSAGE');
});
