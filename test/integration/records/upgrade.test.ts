import * as mysql from 'raftbeat/mysql';
import * as replicas from 'raftbeat/replicas';
import * as schedules from 'raftbeat/schedule';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { Previous } from '../../support/previous-release.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import { findMariadb, startMysql } from '../../support/servers/mysql.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { describeOnKubernetes } from './cluster.ts';
import { connect } from './open.ts';

const CURRENT = { ...replicas, ...schedules, ...mysql };
const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());
const OLD: typeof CURRENT = {
  ...(await previous.import<typeof mysql>('./mysql')),
  ...(await previous.import<typeof replicas>('./replicas')),
  ...(await previous.import<typeof schedules>('./schedule')),
};

/** Starts an instance of a service. Its replica, its records and its schedules all come from `version`. */
async function start(version: typeof CURRENT, url: string, service: string) {
  const records = connect(url, version);
  const label = crypto.randomUUID();
  const replica = new version.Replica({ record: records.open(service), label, leaderTimeoutMs: 5_000 });
  cleanups.push(records.close, () => replica.stop());
  const problems: string[] = [];
  replica.on('error', ({ code }) => problems.push(code));
  replica.on(
    'warning',
    ({ code }) => ['STRANGER', 'RECORD_ROLLED_BACK'].includes(code) && problems.push(code),
  );
  await replica.start();
  const record = records.open(`${service}-schedules`);
  /** Registers a schedule that is due every second, and returns the due times of the runs on this instance. */
  const schedule = (name: string): readonly number[] => {
    const runs: number[] = [];
    const options = { name, cron: '* * * * * *', catchUp: 1_000, record };
    void version.schedule(replica, options, ({ scheduledAt }) => runs.push(scheduledAt.getTime()));
    return runs;
  };
  return { replica, problems, schedule, control: (name: string) => version.controlSchedule(replica, name) };
}

function upgradeSuite(url: () => string): void {
  const orders: [string, (typeof CURRENT)[]][] = [
    ['the previous release', [OLD, CURRENT, OLD, CURRENT]],
    ['this version', [CURRENT, OLD, CURRENT, OLD]],
  ];

  test.each(orders)('both versions take turns holding a lease that %s created', async (_, versions) => {
    const service = crypto.randomUUID();
    const tokens: number[] = [];
    let leader: replicas.Replica | undefined;
    for (const version of versions) {
      const { replica, problems } = await start(version, url(), service);
      if (leader !== undefined) expect((await replica.waitForLeader()).ip).toBe(leader.label);
      await leader?.stop();
      tokens.push((await replica.elect()).fencingToken);
      expect(problems).toEqual([]);
      leader = replica;
    }
    expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b));
  });

  test.each(orders)('both versions take turns continuing schedules that %s created', async (_, versions) => {
    const service = crypto.randomUUID();
    const runs: number[] = [];
    for (const [at, version] of versions.entries()) {
      const { replica, problems, schedule, control } = await start(version, url(), service);
      const [reports, paused] = [schedule('report'), schedule("it's 名")];
      if (at === 0) await control("it's 名").pause();
      await expect.poll(() => reports.length).toBeGreaterThan(2);
      if (at > 0) expect(paused).toEqual([]);
      if (at === versions.length - 1) {
        await control("it's 名").resume();
        await expect.poll(() => paused.length).toBeGreaterThan(0);
      }
      await replica.stop();
      expect(problems).toEqual([]);
      runs.push(...reports);
    }
    // An attempt that stop() interrupts may be repeated, but only once and directly afterwards.
    const distinct = runs.filter((dueMs, at) => dueMs !== runs[at - 1]);
    expect(distinct).toEqual(distinct.map((_, at) => runs[0]! + 1_000 * at));
  });
}

test('the previous release has its own adapters', () => {
  expect(OLD.inMongo).not.toBe(CURRENT.inMongo);
});

describeOnKubernetes('in a Kubernetes Lease,', ({ account }) => upgradeSuite(() => account().url));

describe.skipIf(!(await hasPostgres()))('in a PostgreSQL table,', () => {
  let url: string;
  beforeAll(async () => {
    const server = await startPostgres();
    url = server.url;
    return server.end;
  });
  upgradeSuite(() => url);
});

const mariadb = await findMariadb();

describe.skipIf(mariadb === null)('in a MariaDB table,', () => {
  let url: string;
  beforeAll(async () => {
    const server = await startMysql(mariadb!);
    url = server.url;
    return server.end;
  });
  upgradeSuite(() => url);
});

const bin = await findMongo();

describe.skipIf(bin === null)('in a MongoDB collection,', () => {
  let url: string;
  beforeAll(async () => {
    const [directory, remove] = await makeDirectory();
    const server = await startMongod(bin!, directory);
    url = `mongodb://${server.address}/test`;
    return () => server.end().then(remove);
  });
  upgradeSuite(() => url);
});
