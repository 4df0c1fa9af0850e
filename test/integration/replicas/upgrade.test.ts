import type pg from 'pg';
import * as current from 'raftbeat/replicas';
import { afterAll, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.js';
import { runningClock } from '../../support/patient-clock.js';
import { Previous } from '../../support/previous-release.js';
import { hasPostgres } from '../../support/servers/postgres.js';
import { poolOn, schemas, sharedServer } from './support.js';

describe.skipIf(!(await hasPostgres()))('replicas of the previous release and of this version', async () => {
  const previous = new Previous();
  afterAll(() => previous[Symbol.dispose]());
  const released = await previous.import<typeof current>('./replicas');
  const server = sharedServer();

  test.each<[string, string, pg.PoolConfig]>([
    ['a plain pool', 'public', {}],
    ['a search path', 'tenant', { options: '-c search_path=tenant' }],
    [
      'a verify hook',
      'tenant',
      { verify: (client, done) => client.query('SET search_path = tenant', (error) => done(error)) },
    ],
  ])('share one lease through an upgrade and a rollback (pool setup: %s)', async (_name, schema, config) => {
    const admin = poolOn(server.port);
    await admin.query('CREATE SCHEMA tenant');
    const [all, tokens]: [current.Replica[], number[]] = [[], []];
    let overlaps = 0;
    const start = async (build: typeof current): Promise<current.Replica> => {
      // The previous release finds its schema through the pool, unless it is given one.
      const location = (build === current ? { schema } : {}) as current.PostgresOptions;
      const record = build.inPostgres(poolOn(server.port, config), "it's 名", location);
      const options = { record, label: String(all.length), leaderTimeoutMs: 2_000, clock: runningClock() };
      const replica = new build.Replica(options).on('warning', () => {});
      cleanups.push(() => replica.stop());
      all.push(replica);
      void replica.whileLeader(({ fencingToken }) => {
        tokens.push(fencingToken);
        overlaps += all.filter((other) => other !== replica && other.isLeader()).length;
      });
      await replica.start();
      return replica;
    };

    let leader = await start(released);
    await leader.elect();
    for (const build of [current, released, current]) {
      const next = await start(build);
      expect((await next.waitForLeader()).ip).toBe(leader.label);
      await leader.stop();
      await next.elect();
      leader = next;
    }
    await expect.poll(() => tokens).toHaveLength(4);
    expect([overlaps, tokens]).toEqual([0, [...new Set(tokens)].sort()]);
    expect(await schemas(admin)).toEqual([schema]);
  });
});
