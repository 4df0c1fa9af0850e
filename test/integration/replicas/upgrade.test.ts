import * as current from 'raftbeat/replicas';
import { afterAll, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { Previous } from '../../support/previous-release.ts';
import { hasPostgres } from '../../support/servers/postgres.ts';
import { poolOn, schemas, sharedServer } from './support.ts';

describe.skipIf(!(await hasPostgres()))('replicas of the previous release and of this version', async () => {
  const previous = new Previous();
  afterAll(() => previous[Symbol.dispose]());
  const released = await previous.import<typeof current>('./replicas');
  const server = sharedServer();

  test.each(['public', 'tenant'])(
    'share one lease in %s through an upgrade and a rollback',
    async (schema) => {
      const admin = poolOn(server.port);
      await admin.query('CREATE SCHEMA tenant');
      const [all, tokens]: [current.Replica[], number[]] = [[], []];
      let overlaps = 0;
      const start = async (build: typeof current): Promise<current.Replica> => {
        const record = build.inPostgres(poolOn(server.port), "it's 名", { schema });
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
    },
  );
});
