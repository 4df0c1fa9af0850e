// Libraries that patch `node:http` must not keep the nodes from reaching each other.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freeAddresses } from '../../support/ports.ts';
import { Project } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

/** Each of these fails every request that it sees. The proxy's port is closed. */
const PATCHES = {
  'global-agent': "(await import('global-agent')).bootstrap();",
  nock: "(await import('nock')).default.disableNetConnect();",
  msw: "(await import('msw/node')).setupServer().listen({ onUnhandledRequest: 'error' });",
};

const LOAD = `
const { MemoryStore, RaftNode } = await import('raftbeat');
const { HttpTransport } = await import('raftbeat/http');
const { WebSocketTransport } = await import('raftbeat/websocket');`;

const ELECT = `
for (const Transport of [HttpTransport, WebSocketTransport]) {
  const members = process.argv.splice(2, 3);
  const transport = () => new Transport({ secret: 'the secret of a test cluster' });
  const nodes = members.map((ip) => new RaftNode({ ip, members, transport: transport(), store: new MemoryStore(), leaderTimeoutMs: 2000 }));
  await Promise.all(nodes.map((node) => node.start()));
  await nodes[0].waitForLeader({ signal: AbortSignal.timeout(60_000) });
  console.log('elected');
}
process.exit();`;

beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  await project.install('ws', 'global-agent@4', 'nock@14', 'msw@2');
});

describe.each(Object.entries(PATCHES))('with %s', (_, patch) => {
  test.each([
    ['before', patch + LOAD],
    ['after', LOAD + patch],
  ])('loaded %s raftbeat, nodes elect a leader over HTTP and WebSocket', async (_, setup) => {
    project.write('main.mjs', setup + ELECT);
    const [proxy, ...members] = await freeAddresses(7);
    const run = project.start([process.execPath, 'main.mjs', ...members], {
      GLOBAL_AGENT_HTTP_PROXY: `http://${proxy}`,
      GLOBAL_AGENT_NO_PROXY: undefined,
    });
    expect([await run.ends(), run.stdout], run.output).toEqual([0, 'elected\nelected\n']);
  });
});
