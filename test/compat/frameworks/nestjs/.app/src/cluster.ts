// One instance of a service that has a run due every second. A row in `hangs` makes the next run hang.
import { Inject, Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Pool } from 'pg';
import { fromEnv } from 'raftbeat/env';
import {
  ELECTOR,
  LeaderCron,
  RaftbeatModule,
  type RaftbeatOptions,
  type ScheduleContext,
} from 'raftbeat/nestjs';
import { inPostgres, Replica } from 'raftbeat/replicas';

const TIMING = { leaderTimeoutMs: Number(process.argv[3]), handoverMs: 60_000 };

class Db {
  readonly pool = new Pool({ connectionString: process.env.DATABASE_URL });

  onModuleDestroy(): Promise<void> {
    return this.pool.end();
  }
}

@Module({ providers: [Db], exports: [Db] })
class DbModule {}

/** Thirty schedules take turns, because a single one would rightly skip a run if the machine stalled for a second. */
function reportsAt(second: number): Type {
  class Reports {
    @Inject(Db) db: Db;

    @LeaderCron(`${second},${second + 30} * * * * *`, { name: `report-${second}` })
    async send({ scheduledAt }: ScheduleContext): Promise<void> {
      const due = scheduledAt.getTime() / 1_000;
      const { rowCount } = await this.db.pool.query('DELETE FROM hangs');
      if (rowCount) await new Promise(() => console.log(`hangs in ${due}`));
      // The slow query makes most handovers happen during a run.
      await this.db.pool.query('SELECT pg_sleep(0.7)');
      await this.db.pool.query('INSERT INTO runs VALUES ($1)', [due]);
    }
  }
  return Reports;
}

function useFactory({ pool }: Db): RaftbeatOptions {
  if (process.argv[2] === 'fromEnv')
    return {
      elector: (shared) => fromEnv({ ...shared, ...TIMING, registry: true }),
      // The killed run's lease must expire before its schedule's next run.
      schedules: { runLeaseMs: 10_000 },
    };
  return {
    elector: (shared) =>
      new Replica({ ...shared, ...TIMING, record: inPostgres(pool, 'billing', { schema: 'public' }) }),
    // With a run lease, the killed run would block its schedule's next run.
    schedules: { record: inPostgres(pool, 'billing-schedules', { schema: 'public' }), runLeaseMs: 0 },
  };
}

@Module({
  imports: [DbModule, RaftbeatModule.forRootAsync({ imports: [DbModule], inject: [Db], useFactory })],
  providers: Array.from({ length: 30 }, (_, second) => reportsAt(second)),
})
class AppModule {}

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error', 'warn'] });
  app.enableShutdownHooks();
  await app.get(ELECTOR).waitForLeader();
  console.log('found the leader');
}
void main();
