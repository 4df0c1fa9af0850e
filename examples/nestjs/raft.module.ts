import {
  type BeforeApplicationShutdown,
  ConfigurableModuleBuilder,
  Global,
  Inject,
  Logger,
  Module,
  type OnModuleInit,
} from '@nestjs/common';
import { MemoryStore, RaftNode } from 'raftbeat';
import { type EnvOptions, fromEnv } from 'raftbeat/env';

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<EnvOptions>()
  .setClassMethodName('forRoot')
  .build();

function createNode(options: EnvOptions): RaftNode {
  const logger = new Logger('Raft');
  // Test suites run in parallel, so each suite gets a single node with no files and no port. Tests are
  // detected by the global `describe` function. Detecting them by an environment variable would be unsafe:
  // real instances started by a test would inherit the variable, and each instance would become a leader.
  if ('describe' in globalThis)
    return new RaftNode({
      ip: 'test',
      store: new MemoryStore(),
      registry: options.registry ?? false,
      logger,
    });
  // Nest handles SIGTERM, provided that main.ts calls app.enableShutdownHooks().
  return fromEnv({ logger, stopOnSignals: false, ...options });
}

/**
 * Provides a `RaftNode` through `forRoot` or `forRootAsync`. The node listens on its own port, so global
 * prefixes, guards and body parsers do not affect it.
 */
@Global()
@Module({
  providers: [{ provide: RaftNode, inject: [MODULE_OPTIONS_TOKEN], useFactory: createNode }],
  exports: [RaftNode],
})
export class RaftModule extends ConfigurableModuleClass implements OnModuleInit, BeforeApplicationShutdown {
  @Inject(RaftNode) private readonly raft!: RaftNode;

  onModuleInit(): Promise<void> {
    return this.raft.start();
  }

  /**
   * Waits for running jobs. Close the jobs' connections in `onApplicationShutdown`, which Nest calls after
   * this hook.
   */
  beforeApplicationShutdown(): Promise<void> {
    return this.raft.stop();
  }
}
