import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Project, splitBy } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

const { exports, peerDependencies } = JSON.parse(
  readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'),
);
const SUBPATHS = Object.keys(exports).flatMap((name) =>
  name === './package.json' ? [] : name.replace('.', 'raftbeat'),
);
const JOB = /running the job with token (\d+)/;

const ONE_COPY = `
import { createRequire } from 'node:module';
const require = createRequire(import.meta.url);
for (const name of ${JSON.stringify(SUBPATHS)}) {
  const [[key, imported]] = Object.entries(await import(name));
  if (require(name)[key] !== imported) throw new Error(name + ' was loaded twice');
}
console.log('one copy');`;

const FAILED_SHUTDOWN = `
import { MemoryStore, RaftNode } from 'raftbeat';
const store = Object.assign(new MemoryStore(), { close: () => Promise.reject(new Error('the disk is gone')) });
const raft = new RaftNode({ ip: 'a', store, stopOnSignals: true });
await raft.start();
await raft.whileLeader(({ signal }) => {
  signal.addEventListener('abort', () => console.log('aborted:', signal.aborted));
  console.log('running');
  return new Promise((resolve) => signal.addEventListener('abort', resolve));
});`;

const WRONG_SERVER = `
import { once } from 'node:events';
import { createServer } from 'node:http';
import { HttpTransport } from 'raftbeat/http';
const ports = new Set();
const server = createServer((request, response) => {
  ports.add(request.socket.remotePort);
  request.resume().on('end', () => response.writeHead(404).end());
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const transport = new HttpTransport({ listen: false, secret: 'the secret of a test cluster', address: () => '127.0.0.1:' + server.address().port });
await transport.start('a', () => {});
const { signal } = new AbortController();
const ask = () => transport.request('b', { type: 'peer' }, { signal }).catch(({ code }) => code);
console.log([await ask(), await ask(), ports.size].join());
process.exit(0);`;

const FULL_THREAD_POOL = `
import { execFileSync } from 'node:child_process';
import { mkdtempSync, openSync, read } from 'node:fs';
import { RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
const folder = mkdtempSync(process.cwd() + '/pool-');
const raft = new RaftNode({ ip: 'a', preset: 'service', store: new FileStore(folder + '/store') });
raft.on('warning', ({ code }) => console.log(code));
await raft.start();
execFileSync('mkfifo', [folder + '/pipe']);
const pipe = openSync(folder + '/pipe', 'r+');
// Nothing writes to the pipe, so each read holds a thread.
for (let count = 0; count < 256; count++) read(pipe, Buffer.alloc(1), 0, 1, null, () => {});`;

const WEBSOCKETS = `
import { MemoryStore, RaftNode } from 'raftbeat';
import { WebSocketTransport } from 'raftbeat/websocket';
const members = process.argv.slice(2);
const transport = () => new WebSocketTransport({ secret: 'the secret of a test cluster' });
const nodes = members.map((ip) => new RaftNode({ ip, members, preset: 'service', store: new MemoryStore(), transport: transport() }));
nodes[0].on('warning', ({ code, message }) => code === 'OUTDATED_DEPENDENCY' && console.log(message));
await Promise.all(nodes.map((node) => node.start()));
await Promise.all(nodes.map((node) => node.waitForLeader()));
console.log('elected');
process.exit(0);`;

beforeAll(async () => {
  project.write('package.json', '{ "private": true }');
  await project.install('bun@1.5.0', 'deno@2.9.10', ...Object.keys(peerDependencies));
  project.write('leader.mjs', readDocument('README.md').snippets[0]!.code);
  project.write('websockets.mjs', WEBSOCKETS);
  project.write('one-copy.mjs', ONE_COPY);
  project.write('failed-shutdown.mjs', FAILED_SHUTDOWN);
  project.write('wrong-server.mjs', WRONG_SERVER);
  project.write('full-thread-pool.mjs', FULL_THREAD_POOL);
});

describe.each([
  ['Node', [process.execPath]],
  ['Bun', [project.bin('bun')]],
  // Run the binary directly, because the launcher in .bin would receive the signals instead of Deno.
  ['Deno', [`${project.root}/node_modules/deno/deno`, 'run', '--allow-all']],
])('on %s', (_, runtime) => {
  test('`import` and `require` load the same copy of every package entry point', async () => {
    const run = project.start([...runtime, 'one-copy.mjs']);
    expect([await run.ends(), run.stdout], run.output).toEqual([0, 'one copy\n']);
  });

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    "when the leader receives %s, the README's example job fails over",
    async (signal) => {
      const [leader, others] = await splitBy(await project.startCluster([...runtime, 'leader.mjs']), JOB);
      leader.run.signal(signal);
      expect(await leader.run.ends(), leader.run.output).toBeNull();
      const stoppedAt = performance.now();
      const [next] = await splitBy(others, JOB);
      const [before, after] = [leader, next].map(({ run }) => Number(JOB.exec(run.stdout)?.[1]));
      expect(after).toBeGreaterThan(before!);
      expect(leader.run.stderr).toBe('');
      // Without a handover, the other nodes would wait for nearly the whole election timeout of 5 s.
      if (signal === 'SIGTERM') expect(performance.now() - stoppedAt).toBeLessThan(3_000);
    },
  );

  test('when the shutdown after SIGTERM fails, the job is aborted and the failure is printed', async () => {
    const run = project.start([...runtime, 'failed-shutdown.mjs']);
    await run.says(/running/);
    run.signal('SIGTERM');
    await run.ends();
    expect(run.stdout).toBe('running\naborted: true\n');
    expect(run.stderr).toContain('the shutdown after SIGTERM failed: the disk is gone');
  });

  test('a connection to the wrong server is not reused', async () => {
    const run = project.start([...runtime, 'wrong-server.mjs']);
    expect([await run.ends(), run.stdout], run.output).toEqual([0, 'BAD_REPLY,BAD_REPLY,2\n']);
  });
});

test('on Bun, a node warns if the thread pool is full', async () => {
  const run = project.start([project.bin('bun'), 'full-thread-pool.mjs']);
  await run.says(/THREAD_POOL_DELAY/);
  expect(run.stdout).toContain('THREAD_POOL_DELAY');
});

test('on Bun, WebSocketTransport elects a leader, and does not advise upgrading the `ws` that Bun replaces', async () => {
  const run = project.start([project.bin('bun'), 'websockets.mjs', ...(await freeAddresses(3))]);
  expect(await run.ends(), run.output).toBe(0);
  expect(run.stdout).toMatch(/^Bun's built-in replacement for ws .* Use HttpTransport .*\nelected\n$/);
});
