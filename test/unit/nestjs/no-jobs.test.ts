// An application that runs no jobs must say why.
import { Scope } from '@nestjs/common';
import type { RaftNode } from 'raftbeat';
import { LeaderCron, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { Replica } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { A, B } from '../../support/constants.ts';
import { Application, moduleOf, reports } from './application.ts';

const NO_JOB = expect.stringMatching(/has no job.*priority: 0.*enabled: false/);

beforeEach(
  () => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] }),
);
afterEach(() => void vi.useRealTimers());

async function logsAfter(app: Application, ms: number): Promise<string[]> {
  await app.advance(1);
  await vi.advanceTimersByTimeAsync(ms);
  return app.logs;
}

test.each([
  [{}, [NO_JOB]],
  [{ priority: 0 }, []],
  [{ observer: true }, []],
])('the member %j without a job warns once if it can lead', async (member, logs) => {
  const app = new Application([A, B], { members: [{ ip: A, ...member }, B] });
  await app.boot({});
  expect(await logsAfter(app, 180_000)).toEqual(logs);
});

test.each([0, 1] as const)(
  'a replica of priority %i without a job warns if it can lead',
  async (priority) => {
    const app = new Application();
    const replica = new Replica({ record: new MemoryRecord(), clock: app.world.host(), priority });
    await app.boot({}, { elector: () => replica });
    expect(await logsAfter(app, 10_000)).toEqual(priority === 0 ? [] : [NO_JOB]);
  },
);

test.each([
  [LeaderCron('@daily'), []],
  [WhileLeader(), []],
  [LeaderCron('@daily', { disabled: true }), [NO_JOB]],
])('a decorated method counts as a job unless it is disabled (%#)', async (decorator, logs) => {
  const app = new Application();
  await app.boot({ providers: [reports([decorator])] });
  expect(await logsAfter(app, 10_000)).toEqual(logs);
});

test.each<[string, (raft: RaftNode) => unknown]>([
  ['whileLeader', (raft) => raft.whileLeader(() => {})],
  ['schedule', (raft) => schedule(raft, { name: 'report', cron: '@daily' }, () => {})],
  ['stop', (raft) => raft.stop()],
])('nothing is logged after a call of %s on the injected elector', async (_, call) => {
  const app = new Application();
  await app.boot({});
  await logsAfter(app, 5_000);
  call(app.raft);
  expect(await logsAfter(app, 120_000)).toEqual([]);
});

test('a @WhileLeader job is named after its class and method', async () => {
  const app = new Application();
  await app.boot({ providers: [reports([WhileLeader()])] });
  expect(app.raft.metrics().jobs).toMatchObject([{ name: 'Reports.send' }]);
});

test('a failed elector is logged every minute until the application closes', async () => {
  const app = new Application();
  const context = await app.boot({});
  await app.advance(3_000);
  vi.spyOn(app.peer(A).store, 'save').mockRejectedValue(new Error('disk full'));
  await app.finish(app.raft.publish('key', 1).catch(() => {}));
  expect(await logsAfter(app, 120_000)).toEqual(
    Array(2).fill(expect.stringMatching(/runs no jobs.*disk full/)),
  );
  await app.finish(context.close());
  expect(await logsAfter(app, 120_000)).toHaveLength(2);
});

test('options that depend on a request-scoped provider are logged as the cause', async () => {
  const app = new Application();
  const providers = [
    { provide: 'tenant', scope: Scope.REQUEST, useFactory: () => ({}) },
    { provide: 'db', inject: ['tenant'], useFactory: () => ({}) },
  ];
  const raftbeat = RaftbeatModule.forRootAsync({
    imports: [moduleOf('DbModule', { providers, exports: ['db'] })],
    inject: ['db'],
    useFactory: () => ({ elector: () => app.raft }),
  });
  await app.bootModule(moduleOf('AppModule', { imports: [raftbeat] }));
  expect(app.logs).toEqual([expect.stringMatching(/^no job runs.*forRootAsync depends on a request-scoped/)]);
});
