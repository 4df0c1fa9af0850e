/**
 * A NestJS service with a cron job, an interval and a poller on one instance.
 * Node cannot run decorators, so install `tsx`. Then start it once for each address:
 *
 *     export TSX_TSCONFIG_PATH=examples/nestjs/tsconfig.json REPORT_CRON='* * * * * *'
 *     export NODE_ENV=development RAFTBEAT_MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
 *     RAFTBEAT_ADDRESS=127.0.0.1:7001 PORT=3001 node --import tsx examples/nestjs/main.ts
 *
 * Any instance reports the status: `curl 127.0.0.1:3001/api/schedules`. If you set RAFTBEAT_UI_TOKEN, it also
 * serves the dashboard at `/jobs`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Get, Inject, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { RaftNode, ScheduleStatus } from 'raftbeat';
import { dashboard } from 'raftbeat/dashboard';
import {
  LeaderCron as Cron,
  ELECTOR,
  LeaderInterval as Interval,
  type LeaderContext,
  RaftbeatModule,
  type ScheduleContext,
  WhileLeader,
} from 'raftbeat/nestjs';

@Injectable()
class ReportService {
  // A crash during a run blocks the schedule for a minute, so a job that runs every second can miss over 60 runs.
  @Cron(process.env['REPORT_CRON'] ?? '0 3 * * *', { catchUp: 300 })
  send({ scheduledAt, attempt }: ScheduleContext): void {
    console.log(`report for ${scheduledAt.toISOString()}, attempt ${attempt}`);
  }

  @Interval(90 * 60_000)
  sync(): void {
    console.log('syncing the feeds');
  }

  @WhileLeader()
  async poll({ signal }: LeaderContext): Promise<void> {
    while (!signal.aborted) {
      console.log('polling the outbox');
      await delay(5_000, null, { signal });
    }
  }
}

@Controller('schedules')
class SchedulesController {
  @Inject(ELECTOR) private readonly raft!: RaftNode;

  @Get()
  list(): readonly ScheduleStatus[] {
    return this.raft.metrics().schedules ?? [];
  }
}

@Module({
  imports: [RaftbeatModule.forRoot()],
  controllers: [SchedulesController],
  providers: [ReportService],
})
class AppModule {}

const app = await NestFactory.create(AppModule);
const token = process.env['RAFTBEAT_UI_TOKEN'];
if (token) app.use('/jobs', dashboard(app.get(ELECTOR), { token }));
app.setGlobalPrefix('api');
app.enableShutdownHooks();
await app.listen(Number(process.env['PORT'] ?? 3000), '127.0.0.1');
console.log(`listening on ${await app.getUrl()}/api`);
