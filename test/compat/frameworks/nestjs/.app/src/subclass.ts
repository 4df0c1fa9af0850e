// The subclass's `imports` replace those of RaftbeatModule. The argument says how the subclass is registered.
import { EventEmitter, once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type DynamicModule, Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type LeaderContext, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';

const job = new EventEmitter();

class Poller {
  @WhileLeader()
  async poll({ signal }: LeaderContext): Promise<void> {
    console.log('job started');
    const aborted = once(signal, 'abort');
    job.emit('started');
    await aborted;
    await nextTurn();
    console.log('job finished');
  }
}

@Module({})
class DbModule {}

@Module({ imports: [DbModule] })
class JobsModule extends RaftbeatModule {}

const REGISTRATIONS: Readonly<Record<string, Type | DynamicModule>> = {
  'the class': JobsModule,
  forRoot: { ...JobsModule.forRoot(), module: JobsModule },
  forRootAsync: { ...JobsModule.forRootAsync({ useFactory: async () => ({}) }), module: JobsModule },
};

@Module({ imports: [REGISTRATIONS[process.argv[2]]], providers: [Poller] })
class AppModule {}

async function main(): Promise<void> {
  const started = once(job, 'started');
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
  await started;
  await app.close();
  console.log('closed');
}
void main();
