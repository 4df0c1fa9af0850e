// Two jobs use the pools of a root, a nested and a global module after the shutdown has begun.
import { EventEmitter, once } from 'node:events';
import { Global, Inject, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Pool } from 'pg';
import type { RaftNode } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import {
  type LeaderContext,
  LeaderCron,
  RaftbeatModule,
  type SharedOptions,
  WhileLeader,
} from 'raftbeat/nestjs';

const started = new EventEmitter();
const shutdown = new AbortController();

class Db {
  readonly pool = new Pool({ connectionString: process.env.DATABASE_URL });

  async onApplicationBootstrap(): Promise<void> {
    await this.pool.query('SELECT 1');
    console.log('pool ready');
  }

  async onModuleDestroy(): Promise<void> {
    console.log('pool closed');
    await this.pool.end();
  }
}

class Jobs {
  @Inject('root') root: Db;
  @Inject('nested') nested: Db;
  @Inject('global') global: Db;

  @LeaderCron('* * * * * *')
  report(): Promise<void> {
    // A shutdown does not abort a scheduled run.
    return this.work('report', shutdown.signal);
  }

  @WhileLeader()
  poll({ signal }: LeaderContext): Promise<void> {
    signal.addEventListener('abort', () => shutdown.abort());
    return this.work('poll', signal);
  }

  async work(name: string, signal: AbortSignal): Promise<void> {
    started.emit(name);
    await once(signal, 'abort');
    for (const { pool } of [this.root, this.nested, this.global]) await pool.query('SELECT 1');
    console.log('job finished');
  }
}

function elector(shared: SharedOptions): RaftNode {
  const node = fromEnv({ ...shared, registry: true, handoverMs: 60_000 });
  const start = node.start.bind(node);
  node.start = () => {
    console.log('elector starts');
    return start();
  };
  return node;
}

@Global()
@Module({ providers: [{ provide: 'global', useClass: Db }], exports: ['global'] })
class GlobalModule {}

@Module({ providers: [{ provide: 'nested', useClass: Db }], exports: ['nested'] })
class NestedModule {}

@Module({ imports: [NestedModule], exports: [NestedModule] })
class FeatureModule {}

@Module({
  imports: [GlobalModule, FeatureModule, RaftbeatModule.forRoot({ elector })],
  providers: [{ provide: 'root', useClass: Db }, Jobs],
})
class AppModule {}

async function main(mode: string): Promise<void> {
  const app = await NestFactory.create(AppModule, { logger: ['error'] });
  if (mode === 'hooks') app.enableShutdownHooks();
  if (mode === 'handler') process.once('SIGTERM', () => void app.close().then(() => process.exit(0)));
  await Promise.all([once(started, 'report'), once(started, 'poll'), app.listen(0, '127.0.0.1')]);
  console.log('jobs are running');
  if (mode === 'close') await app.close();
}
void main(process.argv[2]);
