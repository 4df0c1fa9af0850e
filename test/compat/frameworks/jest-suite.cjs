// Runs under Jest, in a project that has installed the raftbeat tarball.
const { mkdtempSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { MemoryNetwork, RaftNode } = require('raftbeat');
const { fromEnv } = require('raftbeat/env');
const { schedule } = require('raftbeat/schedule');
const { simulate, transportContract } = require('raftbeat/testing');
const { RpcTransport } = require('./rpc-transport.js');

jest.setTimeout(60_000);
afterEach(() => jest.useRealTimers());

test('a node created by fromEnv() aborts its job cleanly on stop(), and keeps its data across a restart', async () => {
  process.env.RAFTBEAT_DATA_DIR = mkdtempSync('data-');
  const errors = [];
  const raft = fromEnv({ registry: true })
    .on('warning', () => {})
    .on('error', (error) => errors.push(error));
  await raft.elect();
  await raft.publish('k', { n: 1 });
  await new Promise((started) =>
    raft.whileLeader(({ signal }) => {
      started();
      return sleep(60_000, undefined, { signal });
    }),
  );
  await raft.stop();
  await raft.elect();
  expect((await raft.readDatum('k')).value).toEqual({ n: 1 });
  await raft.stop();
  expect(errors).toEqual([]);
});

test('a scheduled job fails over to another node under fake timers', async () => {
  // The leader is isolated between two runs. During a run, the run lease would delay the failover.
  jest.useFakeTimers({ now: new Date('2030-01-01T00:00:00.500Z') });
  const network = new MemoryNetwork();
  const members = ['a', 'b', 'c'];
  const runs = [];
  const nodes = members.map(
    (ip) => new RaftNode({ ip, members, transport: network.transport(), registry: true }),
  );
  for (const node of nodes) {
    // The isolated node reports that it cannot record its last run.
    node.on('warning', () => {}).on('error', () => {});
    node.start();
    schedule(node, { name: 'report', cron: '* * * * * *' }, () => runs.push(node.ip));
  }
  await jest.advanceTimersByTimeAsync(4_000);
  network.isolate(runs.at(-1));
  await jest.advanceTimersByTimeAsync(4_000);
  expect(new Set(runs).size).toBe(2);
  const stopped = Promise.all(nodes.map((node) => node.stop()));
  await jest.advanceTimersByTimeAsync(10_000);
  await stopped;
});

test('the simulator runs under Jest', async () => {
  const { elections, violations } = await simulate({ seed: 7, peers: 3, hours: 0.002, registry: true });
  expect([elections > 0, violations]).toEqual([true, []]);
});

describe("the README's transport", () => {
  async function create(count) {
    const ips = Array.from({ length: count }, (_, index) => `node-${index}`);
    return { ips, transports: ips.map(() => new RpcTransport()), async dispose() {} };
  }
  test.each(transportContract({ create }))('$name', ({ run }) => expect(run()).resolves.toBeUndefined());
});
