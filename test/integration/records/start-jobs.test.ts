import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ScheduleContext, startJobs } from 'raftbeat/jobs';
import type * as mysql from 'raftbeat/mysql';
import type * as replicas from 'raftbeat/replicas';
import type * as schedules from 'raftbeat/schedule';
import { cancelRun } from 'raftbeat/schedule';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { IS_BRIEF } from '../../support/brief.ts';
import { cleanups } from '../../support/cleanups.ts';
import { Previous } from '../../support/previous-release.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import { findMariadb, findMysql, startMysql } from '../../support/servers/mysql.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { describeOnKubernetes } from './cluster.ts';
import { createReleasedLease } from './create.ts';
import { connect } from './open.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());
const released = {
  ...(await previous.import<typeof mysql>('./mysql')),
  ...(await previous.import<typeof replicas>('./replicas')),
  ...(await previous.import<typeof schedules>('./schedule')),
};

const REPORT = { name: 'report', cron: '* * * * * *', catchUp: 1_000 };
type Start = (
  url: string,
  service: string,
  job: (context: ScheduleContext) => unknown,
) => Promise<replicas.Replica>;

const startCurrent: Start = async (url, service, job) => {
  const records = connect(url);
  const jobs = await startJobs({ record: records.open(service) });
  cleanups.push(records.close, () => jobs.stop({ crashed: true }));
  jobs.schedule(REPORT, job);
  return jobs;
};

const startReleased: Start = async (url, service, job) => {
  const records = connect(url, released);
  const raft = new released.Replica({ record: records.open(service) });
  cleanups.push(records.close, () => raft.stop());
  await raft.start();
  void released.schedule(raft, { ...REPORT, record: records.open(`${service}-schedules`) }, job);
  return raft;
};

function startJobsSuite(url: () => string, restart: (downMs: number) => Promise<void>): void {
  test('a rolling deploy from the last release and back has one leader, and starts each run once', async () => {
    await createReleasedLease(url(), 'rolling');
    const instances: replicas.Replica[] = [];
    const runs: number[] = [];
    let mostLeaders = 0;
    const watch = setInterval(() => {
      mostLeaders = Math.max(mostLeaders, instances.filter((raft) => raft.isLeader()).length);
    }, 5);
    cleanups.push(() => clearInterval(watch));
    for (const start of [startReleased, startCurrent, startReleased]) {
      const old = instances.at(-1);
      const raft = await start(url(), 'rolling', ({ scheduledAt }) => runs.push(scheduledAt.getTime()));
      instances.push(raft);
      await raft.waitForLeader();
      await old?.stop();
      await expect.poll(() => runs.length).toBeGreaterThan(runs.length + 1);
    }
    expect(mostLeaders).toBe(1);
    expect(runs).toEqual(runs.map((_, at) => runs[0]! + 1_000 * at));
  });

  test('a switch with mayLead and a switch back move a schedule, and start each run once', async () => {
    await createReleasedLease(url(), 'switch');
    const runs: { readonly color: string; readonly atMs: number }[] = [];
    let live = 'blue';
    for (const color of ['blue', 'green']) {
      const records = connect(url());
      const jobs = await startJobs({
        record: records.open('switch'),
        label: color,
        mayLead: () => color === live,
      });
      cleanups.push(records.close, () => jobs.stop({ crashed: true }));
      jobs.schedule(REPORT, ({ scheduledAt }) => runs.push({ color, atMs: scheduledAt.getTime() }));
    }
    for (live of ['blue', 'green', 'blue']) await expect.poll(() => runs.at(-1)?.color).toBe(live);
    expect(runs.map(({ atMs }) => atMs)).toEqual(runs.map((_, at) => runs[0]!.atMs + 1_000 * at));
  });

  test('a follower cancels a run, which is not retried', async () => {
    await createReleasedLease(url(), 'cancel');
    const attempts: ScheduleContext[] = [];
    const job = async (context: ScheduleContext) => {
      if (attempts.push(context) === 1) await once(context.signal, 'abort');
      context.signal.throwIfAborted();
    };
    await startCurrent(url(), 'cancel', job);
    await expect.poll(() => attempts.length).toBe(1);
    const { scheduledAt, signal } = attempts[0]!;
    await cancelRun(await startCurrent(url(), 'cancel', job), 'report', scheduledAt);
    await expect.poll(() => attempts.length).toBeGreaterThan(1);
    expect(signal.reason).toMatchObject({ code: 'ABORTED', message: expect.stringContaining('canceled') });
    expect(Number(attempts[1]?.scheduledAt) - Number(scheduledAt)).toBe(1_000);
  });

  // A brief run leaves this to the tests of `runLeaseMs`.
  if (IS_BRIEF) return;
  test('a run completes once through a restart of 8 s', async () => {
    await createReleasedLease(url(), 'restart');
    const attempts: ScheduleContext[] = [];
    let finish = (): void => {};
    const work = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const job = (context: ScheduleContext) => attempts.push(context) && work;
    const instances = [await startCurrent(url(), 'restart', job), await startCurrent(url(), 'restart', job)];
    await expect.poll(() => attempts.length).toBe(1);
    await restart(8_000);
    await expect.poll(() => instances.some((jobs) => jobs.isLeader())).toBe(true);
    await sleep(3_000);
    expect(attempts.map(({ signal }) => signal.aborted)).toEqual([false]);
    finish();
    await expect.poll(() => attempts.length).toBeGreaterThan(1);
    expect(Number(attempts[1]?.scheduledAt) - Number(attempts[0]?.scheduledAt)).toBe(1_000);
  });
}

describeOnKubernetes('with startJobs on Kubernetes,', ({ cluster, account }) =>
  startJobsSuite(
    () => account().url,
    (downMs) => cluster().restart(downMs),
  ),
);

interface Database {
  readonly url: string;
  restart(downMs: number): Promise<void>;
  end(): Promise<void>;
}

function describeOn<Found>(
  name: string,
  found: Found | null | false,
  start: (found: Found) => Promise<Database>,
): void {
  describe.runIf(found)(`with startJobs on ${name},`, () => {
    let database: Database;
    beforeAll(async () => {
      database = await start(found as Found);
      return database.end;
    });
    startJobsSuite(
      () => database.url,
      (downMs) => database.restart(downMs),
    );
  });
}

describeOn('PostgreSQL', await hasPostgres(), async () => {
  const { url, end, crash, recover } = await startPostgres();
  return {
    url,
    end,
    restart: (downMs) =>
      crash()
        .then(() => sleep(downMs))
        .then(recover),
  };
});

for (const [name, find] of Object.entries({ MariaDB: findMariadb, ...(!IS_BRIEF && { MySQL: findMysql }) }))
  describeOn(name, await find(), async (product) => {
    const { url, end, server } = await startMysql(product);
    return { url, end, restart: (downMs) => server.restart(downMs) };
  });

describeOn('MongoDB', await findMongo(), async (bin) => {
  const [directory, remove] = await makeDirectory();
  const server = await startMongod(bin, directory);
  return {
    url: `mongodb://${server.address}/test`,
    end: () => server.end().then(remove),
    restart: (downMs) => server.restart(downMs),
  };
});
