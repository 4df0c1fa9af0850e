// Runs the example's check of an instance in two NestJS processes, whose own pool can be closed with SIGUSR2.
import { transformSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { findMariadb, startMysql } from '../../support/servers/mysql.ts';

const product = await findMariadb();
const check = readDocument('examples/recipes/nest-pool-check.ts').text;

const PROGRAM = `
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { createPool } from 'mysql2/promise';
import { inMysql } from 'raftbeat/mysql';
import { LeaderInterval, RaftbeatModule } from 'raftbeat/nestjs';
import { Replica } from 'raftbeat/replicas';

const url = process.env.DATABASE_URL;
class Db {}
${check}
const db = { provide: Db, useValue: { pool: createPool(url) } };
class Reports {
  constructor(@Inject(Db) private db) {}
  @LeaderInterval(1_000, { record: () => inMysql(url, 'billing-outbox') })
  async send() {
    await this.db.pool.query('SELECT 1');
    console.log('sent the report');
  }
}
const raftbeat = RaftbeatModule.forRoot({
  elector: (shared) => new Replica({ ...shared, record: inMysql(url, 'billing') }),
  schedules: { record: () => inMysql(url, 'billing-schedules') },
});
@Module({ imports: [raftbeat], providers: [db, PoolCheck, Reports] })
class App {}
const app = await NestFactory.createApplicationContext(App);
process.on('SIGUSR2', () => app.get(Db).pool.end());
console.log('following', await app.get(ELECTOR).waitForLeader());
`;

test.skipIf(product === null)(
  "runs move to the other process after the leader's own pool is closed",
  async () => {
    const db = await startMysql(product!);
    onTestFinished(() => db.end());
    await using workspace = await Workspace.create();
    const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
    workspace.write('main.mjs', transformSync(PROGRAM, { loader: 'ts', tsconfigRaw }).code);
    const first = workspace.run(['main.mjs'], { DATABASE_URL: db.url });
    await first.says(/sent the report/);
    const second = workspace.run(['main.mjs'], { DATABASE_URL: db.url });
    await second.says(/following/);
    first.signal('SIGUSR2');
    await second.says(/(sent the report\n[\s\S]*){3}/);
    expect(first.output).toMatch(/PoolCheck.check.*Pool is closed/);
    const names = await db.sql('SELECT name FROM raftbeat_records ORDER BY name');
    expect(names.map(({ name }) => String(name))).toEqual(['billing', 'billing-outbox']);
  },
);
