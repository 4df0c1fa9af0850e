/**
 * A NestJS service with a cron job that runs once across all instances. Start it once for each address:
 *
 *     export TSX_TSCONFIG_PATH=examples/nestjs/tsconfig.json REPORT_CRON='* * * * * *'
 *     export RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     RAFTBEAT_ADDRESS=127.0.0.1:7001 PORT=3001 node --import tsx examples/nestjs/main.ts
 *
 * Any instance reports the status: `curl 127.0.0.1:3001/api/schedules`.
 */
import 'reflect-metadata';
import { Controller, Get, Inject, Injectable, Module, type OnApplicationBootstrap } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RaftNode, type ScheduleStatus } from 'raftbeat';
import { type ScheduleContext, schedule } from 'raftbeat/schedule';
import { RaftModule } from './raft.module.js';

/** Stands in for your configuration service, such as `@nestjs/config`. */
@Injectable()
class Config {
  readonly port = Number(process.env['PORT'] ?? 3000);
  readonly reportCron = process.env['REPORT_CRON'] ?? '0 3 * * *';
  readonly shutdownGraceMs = 10_000;
}

@Module({ providers: [Config], exports: [Config] })
class ConfigModule {}

@Injectable()
class ReportService implements OnApplicationBootstrap {
  @Inject(RaftNode) private readonly raft!: RaftNode;
  @Inject(Config) private readonly config!: Config;

  /** Starts the schedule. Use this hook instead of `@Cron()`, which fires on every instance. */
  onApplicationBootstrap(): void {
    const options = { name: 'report', cron: this.config.reportCron, catchUp: 60 };
    // Do not await `schedule`, because it resolves only at shutdown. A rejection (an invalid option or a
    // failed node) ends the process.
    void schedule(this.raft, options, (run) => this.send(run));
  }

  send({ scheduledAt, attempt }: ScheduleContext): void {
    console.log(`report for ${scheduledAt.toISOString()}, attempt ${attempt}`);
  }
}

@Controller('schedules')
class SchedulesController {
  @Inject(RaftNode) private readonly raft!: RaftNode;

  @Get()
  list(): readonly ScheduleStatus[] {
    return this.raft.metrics().schedules ?? [];
  }
}

@Module({
  imports: [
    ConfigModule,
    RaftModule.forRootAsync({
      imports: [ConfigModule],
      inject: [Config],
      useFactory: async (config: Config) => ({
        registry: true,
        handoverMs: config.shutdownGraceMs,
      }),
    }),
  ],
  controllers: [SchedulesController],
  providers: [ReportService],
})
class AppModule {}

const app = await NestFactory.create(AppModule);
app.setGlobalPrefix('api');
app.enableShutdownHooks();
await app.listen(app.get(Config).port, '127.0.0.1');
console.log(`listening on ${await app.getUrl()}/api`);
