// Nest's decorators are called as functions here, because the package is compiled without decorator syntax.
// NestJS 8 lacks `ConfigurableModuleBuilder`, so a named import would fail before the version is checked.
import * as common from '@nestjs/common';
import {
  type ConfigurableModuleAsyncOptions,
  type DynamicModule,
  Global,
  Inject,
  Module,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { RaftError } from '../core/errors.ts';
import { checkPeerVersion } from '../runtime/peer-version.ts';
import { placeAtBothEnds } from '../workarounds/nest-hook-order.ts';
import { createElector, ELECTOR, offReason, type Settings } from './elector.ts';
import { Jobs } from './jobs.ts';
import { noteModule } from './missing-module.ts';
import { checkModuleOptions, type RaftbeatOptions } from './options.ts';
import { ScopeCheck } from './scope-check.ts';

const SETTINGS = Symbol('raftbeat.SETTINGS');

checkPeerVersion(common.ConfigurableModuleBuilder !== undefined, 'nestjs', '@nestjs/common', '9.4');

// Without `alwaysTransient`, Nest 10 silently merges two registrations whose options look alike.
const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } =
  new common.ConfigurableModuleBuilder<RaftbeatOptions>({
    moduleName: 'Raftbeat',
    alwaysTransient: true,
  }).build();

/** Set for a subclass that starts and stops the jobs itself. A private field would make the class's type nominal. */
const containers: WeakMap<RaftbeatModule, ModulesContainer> = new WeakMap();

/** `Jobs` cannot be injected, because a test's subclass may provide only a fake elector. */
function ownJobs(module: RaftbeatModule): readonly Jobs[] {
  const modules = [...(containers.get(module)?.values() ?? [])];
  return modules.flatMap(({ providers }) => (providers.get(Jobs)?.instance as Jobs | undefined) ?? []);
}

/**
 * Runs the {@link LeaderCron}, {@link LeaderInterval} and {@link WhileLeader} methods of an application, and
 * provides {@link ELECTOR} to all of its modules. Import the module once.
 *
 * Jobs start after every other `onApplicationBootstrap` hook. A shutdown waits for them before any other
 * `onModuleDestroy` hook: until scheduled runs have ended, and for up to `handoverMs` for other jobs.
 * A subclass with its own `imports` runs the jobs too, but does not guarantee this order.
 * A test's stub that replaces `providers` and `exports` must also set `imports: []`, and runs no jobs.
 *
 * @example
 * ```ts
 * import { Module } from '@nestjs/common';
 * import { RaftbeatModule } from 'raftbeat/nestjs';
 *
 * @Module({
 *   imports: [RaftbeatModule.forRoot({ schedules: { timeZone: 'Europe/Berlin' } })],
 * })
 * export class AppModule {}
 * ```
 */
export class RaftbeatModule {
  static forRoot(options: RaftbeatOptions = {}): DynamicModule {
    noteModule();
    return { ...ConfigurableModuleClass.register(options), module: RaftbeatModule };
  }

  /** Takes the options from singleton providers, such as a configuration service or a database pool. */
  static forRootAsync(options: ConfigurableModuleAsyncOptions<RaftbeatOptions>): DynamicModule {
    noteModule();
    return { ...ConfigurableModuleClass.registerAsync(options), module: RaftbeatModule };
  }

  /** @internal */
  constructor(modules: ModulesContainer) {
    noteModule();
    // This module can hold the user's options class, which must be initialized after the modules that it uses.
    placeAtBothEnds(modules.values(), [RaftbeatLifecycleModule, RaftbeatModule], RaftbeatShutdownModule);
    // A subclass's `imports` replace the inherited list, and with it the modules that hold the hooks.
    if (![...modules.values()].some(({ metatype }) => metatype === RaftbeatLifecycleModule))
      containers.set(this, modules);
  }

  /** @internal */
  async onApplicationBootstrap(): Promise<void> {
    for (const jobs of ownJobs(this)) await jobs.start();
  }

  /** @internal */
  async onModuleDestroy(): Promise<void> {
    for (const jobs of ownJobs(this)) await jobs.stop();
  }
}

/** Starts and stops the jobs. `RaftbeatModule` would be too early: Nest 12.8 bootstraps global modules first. */
class RaftbeatLifecycleModule {
  readonly #jobs: Jobs;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  onApplicationBootstrap(): Promise<void> {
    return this.#jobs.start();
  }

  onModuleDestroy(): Promise<void> {
    return this.#jobs.stop();
  }
}

/** Stops the jobs in Nest 10, which destroys `RaftbeatLifecycleModule` last. */
class RaftbeatShutdownModule {
  readonly #jobs: Jobs;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  onModuleDestroy(): Promise<void> {
    return this.#jobs.stop();
  }
}

function createSettings(modules: ModulesContainer, options: RaftbeatOptions = {}): Settings {
  if ([...modules.values()].filter(({ metatype }) => metatype === RaftbeatModule).length > 1)
    throw new RaftError(
      'BAD_OPTION',
      'RaftbeatModule is imported more than once. It is global, so import it only in the root module',
    );
  checkModuleOptions(options);
  return { ...options, offReason: offReason(options) };
}

Module({})(RaftbeatLifecycleModule);
Inject(Jobs)(RaftbeatLifecycleModule, undefined, 0);

Module({})(RaftbeatShutdownModule);
Inject(Jobs)(RaftbeatShutdownModule, undefined, 0);

Global()(RaftbeatModule);
Module({
  imports: [RaftbeatLifecycleModule, RaftbeatShutdownModule],
  providers: [
    {
      provide: SETTINGS,
      inject: [ModulesContainer, { token: MODULE_OPTIONS_TOKEN, optional: true }],
      useFactory: createSettings,
    },
    { provide: ELECTOR, inject: [SETTINGS], useFactory: createElector },
    {
      provide: Jobs,
      inject: [ELECTOR, SETTINGS, ModulesContainer],
      useFactory: (...dependencies: ConstructorParameters<typeof Jobs>) => new Jobs(...dependencies),
    },
    {
      provide: ScopeCheck,
      inject: [ModulesContainer],
      useFactory: (modules: ModulesContainer) => new ScopeCheck(modules),
    },
  ],
  exports: [ELECTOR, Jobs],
})(RaftbeatModule);
Inject(ModulesContainer)(RaftbeatModule, undefined, 0);
