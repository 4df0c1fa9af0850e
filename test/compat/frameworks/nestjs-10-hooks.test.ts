// NestJS 10 destroys modules in the opposite order to later versions. A brief run skips its full suite, so
// these tests need no generated project, compiler or database.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { Project } from './project.ts';

const PRELUDE = `
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { Global, Module, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { MemoryStore, RaftNode } from 'raftbeat';
import { ELECTOR, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';

class Jobs {
  async poll({ signal }) {
    await once(signal, 'abort');
    await setImmediate();
    console.log('job finished');
  }
}
WhileLeader()(Jobs.prototype, 'poll');

const store = new MemoryStore();
const elector = () => new RaftNode({ ip: 'test', store, registry: true, handoverMs: 60_000 });
function moduleOf(metadata) {
  class AnyModule {}
  Module(metadata)(AnyModule);
  return AnyModule;
}
function boot(imports, providers = []) {
  const logger = { log() {}, warn() {}, error: (message) => console.log(message) };
  return NestFactory.createApplicationContext(moduleOf({ imports, providers: [Jobs, ...providers] }), { logger });
}`;

const project = new Project();
beforeAll(async () => {
  project.write('package.json', '{}');
  await project.install('@nestjs/common@10', '@nestjs/core@10', 'croner');
}, 300_000);
afterAll(() => project.remove());

async function linesOf(program: string, exitCode = 0): Promise<string[]> {
  project.write('main.mjs', PRELUDE + program);
  const run = project.start([process.execPath, 'main.mjs']);
  expect(await run.ends(), run.output).toBe(exitCode);
  return run.stdout.trim().split('\n');
}

test('jobs finish before the pools of a root, a nested and a global module close', async () => {
  const lines = await linesOf(`
    const pool = (provide) => ({ provide, useValue: { onModuleDestroy: () => console.log('pool closed') } });
    const shared = moduleOf({ providers: [pool('global')] });
    Global()(shared);
    const nested = moduleOf({ imports: [moduleOf({ imports: [moduleOf({ providers: [pool('nested')] })] })] });
    const app = await boot([shared, nested, RaftbeatModule.forRoot({ elector })], [pool('root')]);
    await app.get(ELECTOR).elect();
    await app.close();`);
  expect(lines).toEqual(['job finished', 'pool closed', 'pool closed', 'pool closed']);
});

test('an options class is initialized after its imports, and destroyed after the jobs', async () => {
  const lines = await linesOf(`
    class Options {
      create = () => ({ elector });
      onModuleInit = () => console.log('options ready');
      onModuleDestroy = () => console.log('options closed');
    }
    const pool = { provide: 'pool', useValue: { onModuleInit: () => console.log('pool ready') } };
    const imports = [moduleOf({ providers: [pool] })];
    const app = await boot([RaftbeatModule.forRootAsync({ imports, useClass: Options })]);
    await app.get(ELECTOR).elect();
    await app.close();`);
  expect(lines).toEqual(['pool ready', 'options ready', 'job finished', 'options closed']);
});

test('request-scoped options are reported', async () => {
  const lines = await linesOf(`
    const db = { provide: 'db', scope: Scope.REQUEST, useFactory: () => ({}) };
    const imports = [moduleOf({ providers: [db], exports: ['db'] })];
    await boot([RaftbeatModule.forRootAsync({ imports, inject: ['db'], useFactory: () => ({ elector }) })]);`);
  expect(lines).toEqual([expect.stringContaining('depends on a request-scoped provider')]);
});

test('a failed elector is logged, is an unhandled rejection, and does not keep the process alive', async () => {
  const lines = await linesOf(`
    const raft = (await boot([RaftbeatModule.forRoot({ elector })])).get(ELECTOR);
    process.on('unhandledRejection', ({ code }) => console.log(code, raft.metrics().isRunning));
    await raft.elect();
    store.save = () => Promise.reject(new Error('disk full'));
    await raft.publish('key', 1).catch(() => {});`);
  expect(lines).toEqual([
    'job finished',
    expect.stringMatching(/runs no jobs.*disk full/),
    'STORE_FAILED false',
  ]);
});

test("the manual's listener ends the process after a failure, despite a catch-all", async () => {
  const [listener = ''] =
    /^const raft = app\.get<NodeOrReplica>.*?^}\);$/ms.exec(readDocument('src/docs/frameworks.md').text) ??
    [];
  const lines = await linesOf(
    `
    const app = await boot([RaftbeatModule.forRoot({ elector })]);
    process.on('unhandledRejection', () => {});
    setInterval(() => {}, 1_000);
    ${listener.replace('<NodeOrReplica>', '')}
    await app.get(ELECTOR).elect();
    store.save = () => Promise.reject(new Error('disk full'));
    console.log('saving');
    await app.get(ELECTOR).publish('key', 1).catch(() => {});`,
    1,
  );
  expect(lines).toContain('saving');
});
