import {
  type BeforeApplicationShutdown,
  ConfigurableModuleBuilder,
  Global,
  Inject,
  Module,
  type OnModuleInit,
} from '@nestjs/common';
import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';

type Options = Partial<RaftNodeOptions>;

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<Options>()
  .setClassMethodName('forRoot')
  .build();

/**
 * Provides a `RaftNode` through `forRoot` or `forRootAsync`. The node listens on its own port, so global prefixes, guards and body
 * parsers do not affect it.
 */
@Global()
@Module({
  providers: [
    {
      provide: RaftNode,
      inject: [MODULE_OPTIONS_TOKEN],
      // Nest handles SIGTERM, through enableShutdownHooks().
      useFactory: (options: Options) => fromEnv({ stopOnSignals: false, ...options }),
    },
  ],
  exports: [RaftNode],
})
export class RaftModule extends ConfigurableModuleClass implements OnModuleInit, BeforeApplicationShutdown {
  @Inject(RaftNode) private readonly raft!: RaftNode;

  onModuleInit(): Promise<void> {
    return this.raft.start();
  }

  /** Waits for running jobs. Close the connections that they use in `onApplicationShutdown`, which runs afterwards. */
  beforeApplicationShutdown(): Promise<void> {
    return this.raft.stop();
  }
}
