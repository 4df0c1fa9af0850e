// These tests open sockets. The validation of the HTTP options is tested in `http-options.test.ts`.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { MemoryStore } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { afterEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { freeAddresses } from '../../support/ports.ts';

const [OLD, NEW] = ['the old secret of a cluster', 'the new secret of a cluster'];

afterEach(() => void vi.unstubAllEnvs());

function create(env: Record<string, string>, options: Parameters<typeof fromEnv>[0]) {
  vi.unstubAllEnvs();
  for (const [name, value] of Object.entries(env)) vi.stubEnv(`RAFTBEAT_${name}`, value);
  const warnings: string[] = [];
  const node = fromEnv({ stopOnSignals: false, store: new MemoryStore(), leaderTimeoutMs: 500, ...options });
  cleanups.push(() => node.stop());
  return { node: node.on('warning', ({ message }) => warnings.push(message)), warnings };
}

const stateAt = async (address: string) => (await fetch(`http://${address}/raft/state`)).json();

test('when node ids are names, nodes connect through `http.address` and authenticate with secrets from the environment', async () => {
  const addresses = await freeAddresses(3);
  const http = { address: (id: string) => addresses['abc'.indexOf(id)]! };
  const start = async (ADDRESS: string, secrets: Record<string, string>) => {
    const { node } = create({ MEMBERS: 'a b c', ADDRESS, ...secrets }, { http, bootstrap: true });
    await node.start();
    return node;
  };
  const a = await start('a', { SECRETS: JSON.stringify([NEW]), SECRET: OLD });
  await start('b', { SECRET: NEW });
  const outdated = await start('c', { SECRET: OLD });
  await a.waitForLeader();
  const problem = () => outdated.metrics().peers.find(({ ip }) => ip === 'a')?.problem?.code;
  await expect.poll(problem).toBe('UNAUTHORIZED');
});

test('a node takes its listening host from `http.bind` and its port from RAFTBEAT_BIND', async () => {
  const [address = ''] = await freeAddresses(1);
  const env = { MEMBERS: 'a', ADDRESS: 'a', BIND: `127.0.0.2:${address.split(':')[1]}` };
  const http = { address: () => '127.0.0.3:1', bind: { host: '127.0.0.1' } };
  await create(env, { http }).node.start();
  expect(await stateAt(address)).toMatchObject({ ip: 'a' });
});

test('with http.server, the node shares the port of the application, and warns that RAFTBEAT_BIND is ignored', async () => {
  const [address = ''] = await freeAddresses(1);
  const server = createServer((_, response) => response.end('app'));
  await once(server.listen(Number(address.split(':')[1]), '127.0.0.1'), 'listening');
  cleanups.push(() => void server.close().closeAllConnections());
  const { node, warnings } = create({ MEMBERS: address, BIND: '1' }, { http: { server } });
  await node.start();
  expect(await stateAt(address)).toMatchObject({ ip: address });
  expect(await (await fetch(`http://${address}/`)).text()).toBe('app');
  expect(warnings).toEqual(["ignoring RAFTBEAT_BIND because the node shares the application's server"]);
});

test('without members, the node runs alone even if http.address is set', async () => {
  const { node } = create({}, { http: { address: () => 'billing-0:7001' } });
  expect(await node.elect()).toMatchObject({ fencingToken: 1 });
});
