import { Global } from '@nestjs/common';
import { RaftNode } from 'raftbeat';
import { ELECTOR, type LeaderContext, LeaderCron, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { Jobs } from '../../../src/nestjs/jobs.ts';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { delay, fail } from '../../support/schedules/schedule-cluster.ts';
import { Application, EVERY_TEN_SECONDS, moduleOf, reports, setEnv } from './application.ts';

const scheduled = (job?: () => unknown) => ({ providers: [reports([LeaderCron(EVERY_TEN_SECONDS)], job)] });

function defineDescribe(): void {
  vi.stubGlobal('describe', () => {});
  cleanups.push(() => vi.unstubAllGlobals());
}

test('jobs start after every other provider is ready, and finish before any provider closes', async () => {
  const app = new Application();
  const steps: string[] = [];
  const pool = (provide: string) => ({
    provide,
    useValue: {
      onApplicationBootstrap: () => steps.push(`ready, ${app.started.mock.calls.length} starts`),
      onModuleDestroy: () => steps.push('closed'),
    },
  });
  const job = async ({ signal }: LeaderContext) => {
    while (!signal.aborted) await delay(app.peer(A), 1_000);
    steps.push('finished');
  };
  const global = moduleOf('GlobalModule', { providers: [pool('global')] });
  Global()(global);
  const context = await app.boot({
    imports: [global, moduleOf('NestedModule', { providers: [pool('nested')] })],
    providers: [pool('root'), reports([WhileLeader()], job)],
  });
  await app.advance(2_500);
  await app.finish(context.close());
  expect(steps).toEqual([...Array(3).fill('ready, 0 starts'), 'finished', ...Array(3).fill('closed')]);
});

test('a shutdown that a job requests still waits for that job', async () => {
  const app = new Application();
  const steps: string[] = [];
  const job = async () => {
    await delay(app.peer(A), 100);
    void context.close().then(() => steps.push('closed'));
    await delay(app.peer(A), 100);
    steps.push('finished');
  };
  const context = await app.boot({ providers: [reports([WhileLeader()], job)] });
  await app.until(() => steps.length === 2);
  expect(steps).toEqual(['finished', 'closed']);
});

test('a @WhileLeader method that throws is retried', async () => {
  const job = vi.fn(fail);
  const app = new Application();
  await app.boot({ providers: [reports([WhileLeader()], job)] });
  await app.until(() => job.mock.calls.length > 1, 60_000);
  expect(app.errorCodes).toContain('JOB_FAILED');
});

test('forRootAsync takes injected options, and every module can inject the elector', async () => {
  const app = new Application();
  const record = new MemoryRecord();
  const elector = vi.fn(() => app.raft);
  const raftbeat = RaftbeatModule.forRootAsync({
    imports: [moduleOf('DbModule', { providers: [{ provide: 'db', useValue: record }], exports: ['db'] })],
    inject: ['db'],
    useFactory: async (record) => ({ elector, schedules: { record } }),
  });
  const user = { provide: 'user', inject: [ELECTOR], useFactory: (raft: unknown) => ({ raft }) };
  const imports = [raftbeat, moduleOf('FeatureModule', { providers: [user] })];
  const context = await app.bootModule(moduleOf('AppModule', { ...scheduled(), imports }));
  await app.advance(15_000);
  expect(context.get('user').raft).toBe(app.raft);
  expect(elector.mock.calls).toEqual([[{ logger: expect.any(Object), stopOnSignals: true }]]);
  expect(JSON.stringify(await record.read({ signal: new AbortController().signal }))).toContain(
    'Reports.send',
  );
});

test.each([RaftbeatModule.forRoot(), RaftbeatModule])(
  'a second registration is rejected (%#)',
  async (second) => {
    const imports = [moduleOf('FeatureModule', { imports: [second] })];
    await expect(new Application().boot({ imports })).rejects.toThrow(/imported more than once/);
  },
);

test.each<[object, RegExp]>([
  [{ registry: true }, /no option "registry"; set node options in elector/],
  [{ schedule: {} }, /did you mean "schedules"/],
  [{ schedules: { utcOffset: 1 } }, /schedules has no option "utcOffset"/],
  [{ enabled: 'false' }, /enabled: expected a boolean/],
  [{ elector: {} }, /elector: expected a function, such as/],
  [{ elector: () => {} }, /elector: expected a function that returns a RaftNode or Replica/],
  [{ schedules: { record: {} } }, /^Reports.send in AppModule: RaftbeatModule: schedules.record: expected/],
])('the options %j are rejected', async (options, problem) => {
  await expect(new Application().boot(scheduled(), options)).rejects.toThrow(problem);
});

test('a schedule with nowhere to keep its state fails the bootstrap before the elector starts', async () => {
  const app = new Application([A], { registry: false });
  await expect(app.boot(scheduled())).rejects.toThrow(
    /^Reports.send in AppModule: .*schedules.record: .*nowhere/,
  );
  expect(app.started).not.toHaveBeenCalled();
});

test('an elector that cannot start fails the bootstrap', async () => {
  const app = new Application();
  app.started.mockRejectedValue(new Error('port in use'));
  await expect(app.boot(scheduled())).rejects.toThrow('port in use');
});

test('a shutdown during a bootstrap hook keeps the elector and the jobs from starting', async () => {
  const app = new Application();
  const useFactory = (jobs: Jobs) => ({ onApplicationBootstrap: () => jobs.stop() });
  await app.boot({ providers: [...scheduled().providers, { provide: 'hook', inject: [Jobs], useFactory }] });
  expect([app.started.mock.calls, app.names]).toEqual([[], []]);
});

test("a shutdown that cancels the elector's start does not fail the bootstrap", async () => {
  const app = new Application();
  const useFactory = (jobs: Jobs) => void app.started.mockImplementation(() => jobs.stop().then(fail));
  await app.boot({ providers: [{ provide: 'hook', inject: [Jobs], useFactory }] });
  expect(app.started).toHaveBeenCalledOnce();
});

test('a shutdown while the jobs are being registered keeps the elector from starting', async () => {
  const app = new Application();
  const useFactory = (jobs: Jobs) => ({
    onApplicationBootstrap: () => Promise.all([jobs.start(), jobs.stop()]),
  });
  await app.boot({ providers: [...scheduled().providers, { provide: 'hook', inject: [Jobs], useFactory }] });
  expect(app.started).not.toHaveBeenCalled();
});

test('a module that is off needs no elector, and its node has an empty registry', async () => {
  const context = await new Application().boot({}, { enabled: false, elector: undefined });
  expect(context.get<RaftNode>(ELECTOR).getDatum('key')?.value).toBeUndefined();
});

test('a test can replace the elector with a stub that has no stop method', async () => {
  const app = new Application();
  const context = await app.boot({}, { enabled: false });
  Object.assign(context.get(ELECTOR), { stop: undefined });
  await context.close();
  expect(app.logs).toEqual([expect.stringContaining('switched off')]);
});

test('providers close even if the elector fails to stop', async () => {
  const app = new Application();
  vi.spyOn(app.raft, 'stop').mockRejectedValue(new Error('disk full'));
  const useValue = { onModuleDestroy: vi.fn() };
  await (await app.boot({ providers: [{ provide: 'pool', useValue }] })).close();
  expect(useValue.onModuleDestroy).toHaveBeenCalled();
  expect(app.logs).toEqual(['the shutdown failed: disk full']);
});

test.each<[string, boolean | undefined, () => void]>([
  ['RAFTBEAT_DISABLED is set', true, () => setEnv('RAFTBEAT_DISABLED', '1')],
  ['enabled is false', false, () => {}],
  ['a test runner', undefined, defineDescribe],
])('the module is off, and says so, because %s', async (reason, enabled, arrange) => {
  arrange();
  const app = new Application();
  const [elector, read, swap] = [vi.fn(), vi.fn(), vi.fn()];
  const context = await app.boot(scheduled(), { enabled, elector, schedules: { record: { read, swap } } });
  const node = context.get<RaftNode>(ELECTOR);
  const elected = node.elect().catch(({ code }) => code);
  await expect(node.publish('key', 1)).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  expect(node).toBeInstanceOf(RaftNode);
  expect(node.metrics().schedules).toBeUndefined();
  await context.close();
  expect(await elected).toBe('NOT_RUNNING');
  expect(app.logs).toEqual([expect.stringContaining(`switched off, because ${reason}`)]);
  expect([elector, read, swap].flatMap(({ mock }) => mock.calls)).toEqual([]);
});

test.each(['', '0', 'false', 'no', 'OFF'])(
  'enabled: true runs jobs under a test runner, with RAFTBEAT_DISABLED=%s',
  async (value) => {
    defineDescribe();
    setEnv('RAFTBEAT_DISABLED', value);
    const job = vi.fn();
    const app = new Application();
    await app.boot(scheduled(job), { enabled: true });
    await app.advance(15_000);
    expect(job).toHaveBeenCalledOnce();
  },
);

test.each([true, false])('a function creates the record once, and only if enabled (%s)', async (enabled) => {
  const memory = new MemoryRecord();
  const record = vi.fn(() => memory);
  const providers = ['a', 'b'].map((name) => reports([LeaderCron(EVERY_TEN_SECONDS, { name })]));
  const app = new Application();
  await app.boot({ providers }, { enabled, schedules: { record } });
  await app.advance(1_000);
  expect([record.mock.calls.length, memory.value !== null]).toEqual([Number(enabled), enabled]);
});
