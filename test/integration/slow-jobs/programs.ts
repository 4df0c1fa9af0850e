// The programs that people copy, and what their pages promise.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fragmentOf, ROOT, recipesOf } from '../../docs/documents.js';

export type ServerName = 'postgres' | 'mysql' | 'mongodb' | 'kubernetes' | 'redis';

export interface Program {
  readonly name: string;
  readonly code: string;
  /** Further modules of the program, by file name. */
  readonly files?: Readonly<Record<string, string>>;
  readonly needs: readonly ServerName[];
  /** Whether a run finishes where it started. Otherwise a change of leader interrupts it. */
  readonly isLeased: boolean;
  /** Whether a shutdown waits for a slow run. Without a run lease, that takes a long `handoverMs`. */
  readonly survivesDeploy: boolean;
  /** Whether an interrupted run starts again. Otherwise it is lost, and the schedule goes on with a later run. */
  readonly isRetried: boolean;
}

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const leased = (...needs: ServerName[]) => ({ needs, isLeased: true, survivesDeploy: true, isRetried: true });
const IN_REGISTRY = { needs: [], isLeased: false, survivesDeploy: false, isRetried: true };

const firstOf = (path: string) => ({ name: path, code: recipesOf(path)('schedule(').code });
const example = (path: string) => ({ name: `examples/${path}`, code: read(`examples/${path}`) });

function withAddedSchedule(path: string, ending = '') {
  const { name, code } = example(path);
  return { name, code: code.replace("'raftbeat/env'", "'./env.js'") + ending };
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
  { ...firstOf('src/docs/kubernetes.md'), ...leased('kubernetes') },
  { ...nestWith('inKubernetes'), ...leased('kubernetes'), isRetried: false },
  { ...firstOf('src/docs/postgres.md'), ...leased('postgres') },
  { ...firstOf('src/docs/mysql.md'), ...leased('mysql') },
  { ...firstOf('src/docs/mongodb.md'), ...leased('mongodb') },
  { ...firstOf('src/docs/scheduling.md'), ...leased('postgres') },
  { ...firstOf('src/docs/replicas.md'), ...leased('postgres') },
  { ...firstOf('src/docs/operating-schedules.md'), ...leased('postgres') },
  { ...firstOf('README.md'), ...leased('postgres') },
  {
    name: 'src/docs/tutorial.md',
    code: read('examples/postgres/main.mjs'),
    files: { 'jobs.mjs': read('examples/postgres/jobs.mjs') },
    ...leased('postgres'),
  },
  { ...nestWith('inPostgres, Replica'), ...leased('postgres'), isRetried: false },
  { ...nestWith('inMysql'), ...leased('mysql'), isRetried: false },
  { ...withAddedSchedule('express.ts'), ...leased('postgres') },
  { ...withAddedSchedule('fastify.ts'), ...leased('postgres') },
  { ...withAddedSchedule('bullmq.ts'), ...leased('postgres', 'redis') },
  // This handler stands in for that of Next.js. compat/frameworks tests a slow run in the real server.
  {
    ...withAddedSchedule('nextjs/raft.ts', "process.on('SIGTERM', () => process.exit()); await startRaft();"),
    ...leased('postgres'),
  },
  { ...example('nestjs/main.ts'), ...IN_REGISTRY, survivesDeploy: true, isRetried: false },
  { ...example('node-cron.ts'), ...IN_REGISTRY },
  {
    name: 'src/docs/scheduling.md on nodes',
    code: recipesOf('src/docs/scheduling.md')('registry: true').code,
    ...IN_REGISTRY,
  },
];
