// An application whose jobs cannot run must say why.
import { Scope } from '@nestjs/common';
import { RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { A } from '../../support/constants.ts';
import { Application, moduleOf, reports } from './application.ts';

beforeEach(
  () => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] }),
);
afterEach(() => void vi.useRealTimers());

async function logsAfter(app: Application, ms: number): Promise<string[]> {
  await app.advance(1);
  await vi.advanceTimersByTimeAsync(ms);
  return app.logs;
}

test('an instance without a job logs nothing, because it yields to one that has jobs', async () => {
  const app = new Application();
  await app.boot({});
  expect(await logsAfter(app, 180_000)).toEqual([]);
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
