// The programs that people copy, and what their pages promise.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fragmentOf, ROOT, recipesOf } from '../../docs/documents.ts';

export type ServerName = 'postgres' | 'mysql' | 'mongodb' | 'kubernetes' | 'redis';

export interface Program {
  readonly name: string;
  readonly code: string;
  /** Further modules of the program, by file name. */
  readonly files?: Readonly<Record<string, string>>;
  readonly needs: readonly ServerName[];
  /** Whether an interrupted run starts again. Otherwise it is lost, and the schedule goes on with a later run. */
  readonly isRetried: boolean;
}

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const on = (...needs: ServerName[]) => ({ needs, isRetried: true });

const firstOf = (path: string) => ({ name: path, code: recipesOf(path)('schedule(').code });
const example = (path: string) => ({ name: `examples/${path}`, code: read(`examples/${path}`) });

function withAddedSchedule(path: string, ending = '') {
  const { name, code } = example(path);
  return { name, code: code.replace("'raftbeat/env'", "'./env.ts'") + ending };
}

/** Builds an application around one of the manual's configurations of the NestJS module. */
function nestWith(record: string) {
  const [imports, module] = fragmentOf('src/docs/frameworks.md', record).split('\n\n');
  const code = `
    import 'reflect-metadata';
    import { Module } from '@nestjs/common';
    import { NestFactory } from '@nestjs/core';
    import pg from 'pg';
    import * as nest from 'raftbeat/nestjs';
    import * as replicas from 'raftbeat/replicas';
    ${imports}
    Object.assign(globalThis, nest, replicas);
    const url = process.env.DATABASE_URL;
    class Db {
      pool = new pg.Pool({ connectionString: url });
      onModuleDestroy() { return this.pool.end(); }
    }
    @Module({ providers: [Db], exports: [Db] }) class DbModule {}
    class Reports { @nest.LeaderCron('0 3 * * *') send() {} }
    @Module({ imports: [${module}], providers: [Reports] }) class App {}
    (await NestFactory.createApplicationContext(App)).enableShutdownHooks();`;
  return { name: `src/docs/frameworks.md with ${record}`, code };
}

/** The slowest programs come first, because they start in this order. */
export const PROGRAMS: readonly Program[] = [
  { ...firstOf('src/docs/kubernetes.md'), ...on('kubernetes') },
  { ...nestWith('inKubernetes'), ...on('kubernetes'), isRetried: false },
  { ...firstOf('src/docs/postgres.md'), ...on('postgres') },
  { ...firstOf('src/docs/mysql.md'), ...on('mysql') },
  { ...firstOf('src/docs/mongodb.md'), ...on('mongodb') },
  { ...firstOf('src/docs/scheduling.md'), ...on('postgres') },
  { ...firstOf('src/docs/replicas.md'), ...on('postgres') },
  { ...firstOf('src/docs/operating-schedules.md'), ...on('postgres') },
  { ...firstOf('README.md'), ...on('postgres') },
  {
    name: 'src/docs/tutorial.md',
    code: read('examples/postgres/main.mjs'),
    files: { 'jobs.mjs': read('examples/postgres/jobs.mjs') },
    ...on('postgres'),
  },
  { ...nestWith('inPostgres, Replica'), ...on('postgres'), isRetried: false },
  { ...nestWith('inMysql'), ...on('mysql'), isRetried: false },
  { ...withAddedSchedule('express.ts'), ...on('postgres') },
  { ...withAddedSchedule('fastify.ts'), ...on('postgres') },
  { ...withAddedSchedule('bullmq.ts'), ...on('postgres', 'redis') },
  // This handler stands in for that of Next.js. compat/frameworks tests a slow run in the real server.
  {
    ...withAddedSchedule('nextjs/raft.ts', "process.on('SIGTERM', () => process.exit()); await startRaft();"),
    ...on('postgres'),
  },
  { ...example('nestjs/main.ts'), ...on(), isRetried: false },
  { ...example('node-cron.ts'), ...on() },
  {
    name: 'src/docs/scheduling.md on nodes',
    code: recipesOf('src/docs/scheduling.md')('registry: true').code,
    ...on(),
  },
];
