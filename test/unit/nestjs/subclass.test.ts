import { type DynamicModule, Module, type ModuleMetadata, Scope, type Type } from '@nestjs/common';
import { ELECTOR, type LeaderContext, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { expect, test } from 'vitest';
import { A } from '../../support/constants.ts';
import { delay } from '../../support/schedules/schedule-cluster.ts';
import { Application, moduleOf, reports } from './application.ts';

const OWN_IMPORTS: ModuleMetadata = { imports: [moduleOf('DbModule', {})] };

/** Runs an application with `subclass` in place of `RaftbeatModule`, and returns the order of events. */
async function stepsOf(subclass: Type, metadata: ModuleMetadata, steps: string[] = []): Promise<string[]> {
  Module(metadata)(subclass);
  const app = new Application();
  const raftbeat: DynamicModule = { module: subclass, providers: [{ provide: ELECTOR, useValue: app.raft }] };
  const job = async ({ signal }: LeaderContext) => {
    steps.push('job started');
    while (!signal.aborted) await delay(app.peer(A), 1_000);
    steps.push('job finished');
  };
  const useValue = {
    onApplicationBootstrap: () => steps.push(`pool ready, ${app.started.mock.calls.length} starts`),
    onModuleDestroy: () => steps.push('pool closed'),
  };
  const providers = [reports([WhileLeader()], job), { provide: 'pool', useValue }];
  const context = await app.bootModule(moduleOf('AppModule', { imports: [raftbeat], providers }));
  await app.advance(2_500);
  await app.finish(context.close());
  return steps;
}

const withoutPool = (steps: readonly string[]) => steps.filter((step) => !step.startsWith('pool'));

test('a subclass with its own imports starts and stops its jobs once', async () => {
  const steps = await stepsOf(class extends RaftbeatModule {}, OWN_IMPORTS);
  expect(withoutPool(steps)).toEqual(['job started', 'job finished']);
});

test('a subclass that inherits the imports starts its jobs last, and stops them first', async () => {
  const steps = await stepsOf(class extends RaftbeatModule {}, {});
  expect(steps).toEqual(['pool ready, 0 starts', 'job started', 'job finished', 'pool closed']);
});

test.each([
  ['its own imports', OWN_IMPORTS],
  ['the inherited imports', {}],
])('a subclass with %s can extend the hooks, and wait for the shutdown of its jobs', async (_, metadata) => {
  const steps: string[] = [];
  class JobsModule extends RaftbeatModule {
    override async onApplicationBootstrap(): Promise<void> {
      steps.push('starting');
      await super.onApplicationBootstrap();
    }

    override async onModuleDestroy(): Promise<void> {
      await super.onModuleDestroy();
      steps.push('stopped');
    }
  }
  await stepsOf(JobsModule, metadata, steps);
  expect(withoutPool(steps)).toEqual(['starting', 'job started', 'job finished', 'stopped']);
});

test('a subclass that provides only a fake elector starts and stops', async () => {
  const fake = { isLeader: () => true };
  class Stub extends RaftbeatModule {}
  Module({ imports: [], providers: [{ provide: ELECTOR, useValue: fake }], exports: [ELECTOR] })(Stub);
  const app = new Application();
  const context = await app.bootModule(moduleOf('AppModule', { imports: [Stub] }));
  expect(context.get(ELECTOR)).toBe(fake);
  await app.finish(context.close());
});

test('a subclass with its own imports reports options that depend on a request-scoped provider', async () => {
  class JobsModule extends RaftbeatModule {}
  const providers = [{ provide: 'db', scope: Scope.REQUEST, useFactory: () => ({}) }];
  Module({ imports: [moduleOf('DbModule', { providers, exports: ['db'] })] })(JobsModule);
  const raftbeat = {
    ...JobsModule.forRootAsync({ inject: ['db'], useFactory: () => ({}) }),
    module: JobsModule,
  };
  const app = new Application();
  await app.bootModule(moduleOf('AppModule', { imports: [raftbeat] }));
  expect(app.logs).toEqual([expect.stringMatching(/^no job runs.*request-scoped/)]);
});
