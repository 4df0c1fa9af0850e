// A NestJS application that closes its pool at shutdown. SIGUSR2 requests a run.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import pg from 'pg';
import { ELECTOR, LeaderCron, RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { controlSchedule, type ScheduleContext } from 'raftbeat/schedule';
import { LEADER_TIMEOUT_MS, longJob, report, settings } from './job.ts';

const { url, service, cron, runLeaseMs } = settings();
const pool = new pg.Pool({ connectionString: url });

class Reports {
  poll(): void {
    report('polling');
  }

  async send(context: ScheduleContext): Promise<void> {
    await longJob(context);
    await pool.query('SELECT 1');
  }

  async onModuleDestroy(): Promise<void> {
    const { rows } = await pool.query('SELECT value FROM raftbeat_records WHERE name = $1', [
      `${service}-schedules`,
    ]);
    report('closing', JSON.parse(rows[0].value).schedules.report.run.result);
    await pool.end();
  }
}
// The tests are compiled without `experimentalDecorators`.
const methods = Object.getOwnPropertyDescriptors(Reports.prototype);
WhileLeader()(Reports.prototype, 'poll', methods.poll);
LeaderCron(cron, { name: 'report' })(Reports.prototype, 'send', methods.send);

class App {}
const raftbeat = RaftbeatModule.forRoot({
  enabled: true,
  elector: (shared) =>
    new Replica({
      ...shared,
      record: inPostgres(pool, service, { schema: 'public' }),
      leaderTimeoutMs: LEADER_TIMEOUT_MS,
      handoverMs: 1_000,
    }),
  schedules: { record: () => inPostgres(pool, `${service}-schedules`, { schema: 'public' }), runLeaseMs },
});
Module({ imports: [raftbeat], providers: [Reports] })(App);

const app = await NestFactory.createApplicationContext(App);
app.enableShutdownHooks(['SIGTERM']);
process.on('SIGUSR2', () => controlSchedule(app.get(ELECTOR), 'report').runNow());
report('ready');
