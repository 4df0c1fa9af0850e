import { MemoryStore } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { RaftError } from '../../../src/core/errors.ts';
import { RaftNode } from '../../../src/node/node.ts';
import type { RaftNodeOptions } from '../../../src/node/options.ts';
import type { RaftWarning } from '../../../src/runtime/health/warnings.ts';
import { HttpTransport } from '../../../src/transports/http/http.ts';
import { MemoryNetwork } from '../../../src/transports/memory.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { A, B, C, L } from '../../support/constants.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import { Deployment } from '../../support/virtual/deployment.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';

const OWN = '127.0.0.1:7001';

test.each([
  ['http://10.0.0.2:7001', "'10.0.0.2:7001'"],
  ['https://10.0.0.2/raft', "'10.0.0.2:7001'"],
  ['10.0.0.2', "'10.0.0.2:7001'"],
  ['web-2:99999', "'web-2:7001'"],
  ['web-2:', "'web-2:7001'"],
])(
  'a node with HttpTransport rejects the malformed member address %s and suggests a valid address',
  (member, better) => {
    const make = (options = {}) =>
      new RaftNode({ ip: OWN, members: [OWN, member], transport: new HttpTransport(options) });
    expect(make).toThrow(expect.objectContaining({ code: 'BAD_OPTION' }));
    expect(make).toThrow(`got '${member}'; try ${better}`);
    expect(() => make({ address: () => OWN })).not.toThrow();
  },
);

test('the RaftNode constructor rejects a member id that contains whitespace', () => {
  const members = [OWN, ' 10.0.0.2:7001'];
  expect(() => new RaftNode({ ip: OWN, members, transport: new HttpTransport() })).toThrow('whitespace');
});

/** Starts the nodes, and returns them with lists that collect their warnings and errors. */
async function startNodes(all: readonly RaftNodeOptions[]) {
  const nodes = all.map((options) => new RaftNode({ bootstrap: true, ...options }));
  const warnings: RaftWarning[] = [];
  const errors: RaftError[] = [];
  for (const node of nodes)
    node.on('warning', (it) => warnings.push(it)).on('error', (it) => errors.push(it));
  await Promise.all(nodes.map((node) => node.start()));
  const stop = () => Promise.all(nodes.map((node) => node.stop()));
  return { nodes, warnings, errors, [Symbol.asyncDispose]: async () => void (await stop()) };
}

describe('a single-node cluster', () => {
  test('warns if it has a transport and no list of members', async () => {
    const transport = new MemoryNetwork().transport();
    await using run = await startNodes([{ ip: 'a:1', transport }]);
    expect(run.warnings).toMatchObject([{ code: 'NO_MEMBERS', message: expect.stringContaining('a:1') }]);
  });

  test('does not warn about a missing list of members if its registry has stored one', async () => {
    const options = {
      ip: 'a:1',
      transport: new MemoryNetwork().transport(),
      registry: true,
      store: new MemoryStore(),
    };
    {
      await using first = await startNodes([options]);
      await first.nodes[0]?.elect();
    }
    await using second = await startNodes([options]);
    expect(second.warnings).toEqual([]);
  });

  test.each([{ members: ['a:1'], transport: new MemoryNetwork().transport() }, {}])(
    'does not warn if running alone is intentional: %j',
    async (options) => {
      await using run = await startNodes([{ ip: 'a:1', ...options }]);
      expect(run.warnings).toEqual([]);
    },
  );
});

slowTest(
  "when an unknown peer contacts a node, the node's warning shows both member lists and the leader stays in place",
  async () => {
    const network = new MemoryNetwork();
    const clock = new PatientClock();
    const own = ['a:1', 'b:1'];
    const all = [...own.map((ip) => ({ ip, members: own })), { ip: 'c:1', members: ['c:1', ...own] }].map(
      (options) => ({ ...options, clock, transport: network.transport() }),
    );
    await using run = await startNodes(all);
    const [node] = run.nodes as [RaftNode];
    const { term } = await clock.during(node.waitForLeader());
    const named = () => run.warnings.find(({ code }) => code === 'STRANGER')?.message;
    await clock.until(() => named() !== undefined);
    expect(named()).toMatch(/^c:1 .* it lists c:1, a:1, b:1; this node lists a:1, b:1\./);
    expect(node.leader?.term).toBe(term);
  },
);

test.each([HttpTransport, WebSocketTransport])(
  'when two processes use the same node id, the second process emits DUPLICATE_PEER (transport: %o)',
  async (Served) => {
    const clock = new PatientClock();
    const [reached, other] = [await freeAddress(), await freeAddress()];
    const transport = (at: string) =>
      new Served({ address: () => reached, bind: { port: Number(at.split(':')[1]) } });
    await using first = await startNodes([{ ip: 'a', clock, members: ['a'], transport: transport(reached) }]);
    await using second = await startNodes([{ ip: 'a', clock, members: ['a'], transport: transport(other) }]);
    await clock.until(() => second.errors.length > 0);
    expect(second.errors).toMatchObject([{ code: 'DUPLICATE_PEER', ip: 'a' }]);
    expect(first.errors).toEqual([]);
  },
);

test('a duplicate node id is reported even if the other process takes seconds to reply', async () => {
  const cluster = new NodeCluster([A, B, C]);
  const reply = { ip: A };
  cluster.network.treat((from, to) =>
    from === A && to === A ? { does: 'answer', reply, replyMs: 5 * L } : null,
  );
  await cluster.elect();
  await cluster.advance(5 * L);
  expect(cluster.peers[0]?.errors).toMatchObject([{ code: 'DUPLICATE_PEER', ip: A }]);
});

test('a single node without a registry does not attribute an unknown peer to a lost store', async () => {
  const cluster = new Deployment({});
  await cluster.start([A], { members: [A] });
  await cluster.start([B], { members: [B, { ip: A, observer: true }] });
  await cluster.world.advance(3 * L);
  expect(cluster.messages(A, 'STRANGER')).toEqual([
    expect.stringMatching(/Give all members the same list.* this node lists a:1$/),
  ]);
});
