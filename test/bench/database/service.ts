// The instances of a service, with default options. It sends its parent one message when it is ready,
// and one for each run of a schedule that is due every minute.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { inMysql } from 'raftbeat/mysql';
import { inMongo, inPostgres, Replica, type SharedRecord } from 'raftbeat/replicas';
import { controlSchedule, schedule } from 'raftbeat/schedule';
import { endWithParent } from '../../support/parent.ts';

export interface Workload {
  readonly instances: number;
  /** The number of schedules that are due once a day. */
  readonly daily: number;
  /** The number of schedules that are due every minute. The rivals always have one. */
  readonly minutely: number;
  /** Whether those schedules share the record of the daily ones. */
  readonly minutelyRecord: 'shared' | 'separate';
}

const [system = '', url = '', rivals = '', workloadJson = ''] = process.argv.slice(2);
const workload: Workload = JSON.parse(workloadJson);
const DAILY = Array.from({ length: workload.daily }, (_, at) => `housekeeping-${at}`);
const MINUTELY = Array.from({ length: workload.minutely }, (_, at) => `minutely-${at}`);
const HALF_A_DAY_AWAY = `0 ${(new Date().getHours() + 12) % 24} * * *`;
const HISTORY_ENTRIES = 5;
let isReady = false;

const loadRival = () =>
  import(pathToFileURL(createRequire(join(rivals, 'package.json')).resolve(system)).href);
const onRun = async (): Promise<void> => void (isReady && process.send?.('run'));

/** Creates an instance's database client, and returns a function that opens a record by its name. */
function connect(instance: number): (name: string) => SharedRecord {
  if (url.startsWith('mongodb:')) {
    const collection = new MongoClient(url).db().collection('raftbeat');
    return (name) => inMongo(collection, name);
  }
  if (url.startsWith('mysql:')) {
    // Equal options would make the instances share one connection, and what it has read.
    const options = { uri: url, connectAttributes: { instance: String(instance) } };
    return (name) => inMysql(options, name);
  }
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {});
  return (name) => inPostgres(pool, name, { schema: 'public' });
}

async function startRaftbeat(instance: number): Promise<void> {
  const open = connect(instance);
  const raft = new Replica({ record: open('billing') });
  await raft.start();
  const record = open('billing-schedules');
  const minutelyRecord = workload.minutelyRecord === 'shared' ? record : open('billing-minutely');
  let finished = 0;
  for (const name of DAILY) void schedule(raft, { name, cron: HALF_A_DAY_AWAY, record }, () => finished++);
  for (const name of MINUTELY)
    void schedule(raft, { name, cron: '* * * * *', record: minutelyRecord }, onRun);
  // The history is part of the record, so fill it first.
  for (let round = 1; instance === 1 && round <= HISTORY_ENTRIES; round++) {
    await Promise.all([...DAILY, ...MINUTELY].map((name) => controlSchedule(raft, name).runNow()));
    do await delay(500);
    while (finished < round * DAILY.length);
    await delay(500);
  }
}

async function startPgBoss(): Promise<void> {
  const boss = new (await loadRival()).PgBoss(url).on('error', console.error);
  await boss.start();
  // One queue for all schedules is its cheapest setup.
  await boss.createQueue('jobs');
  for (const key of DAILY) await boss.schedule('jobs', HALF_A_DAY_AWAY, null, { key });
  await boss.schedule('jobs', '* * * * *', null, { key: 'minutely' });
  await boss.work('jobs', onRun);
}

async function startGraphileWorker(): Promise<void> {
  const { Logger, run } = await loadRival();
  const crontab = [...DAILY.map((id) => `${HALF_A_DAY_AWAY} job ?id=${id}`), '* * * * * job'].join('\n');
  const logger = new Logger(() => () => {});
  await run({ connectionString: url, crontab, taskList: { job: onRun }, logger, noHandleSignals: true });
}

endWithParent();
const start = { 'pg-boss': startPgBoss, 'graphile-worker': startGraphileWorker }[system] ?? startRaftbeat;
for (let instance = 1; instance <= workload.instances; instance++) await start(instance);
isReady = true;
process.send?.('ready');
