// Runs the manual's two checks for a broken instance on virtual time, with the default timeouts.
import { transformSync } from 'esbuild';
import { describe, expect, test } from 'vitest';
import { forbidUnhandledRejections } from '../support/promises.ts';
import { fail, hang } from '../support/schedules/schedule-cluster.ts';
import { type Instance, type Kind, Service } from '../support/schedules/service.ts';
import { slowTest, sweep, sweepOr } from '../support/sweeps.ts';
import { readDocument, recipesOf } from './documents.ts';

forbidUnhandledRejections();

const { code } = recipesOf('src/docs/operating-schedules.md')('checkPool');
const timeoutMs = Number(/timeoutMs: (\w+)/.exec(code)?.[1]?.replaceAll('_', ''));
const provider = readDocument('examples/recipes/nest-pool-check.ts')
  .text.replaceAll(/^import .*\n/gm, '')
  .replaceAll(/@\w+\(\w*\)|export /g, '');

/** Each is the body of a function that returns the check. */
const RECIPES = {
  plain: `${code.slice(code.indexOf('let failures'), code.indexOf('await jobs.whileLeader'))} return checkPool;`,
  NestJS: `${transformSync(provider, { loader: 'ts' }).code} const it = Object.assign(new PoolCheck(), { db: { pool }, raft: jobs }); return it.check.bind(it);`,
};

describe.each(sweep(Object.entries(RECIPES)))('the %s check', (_, recipe) => {
  /** Starts a service whose runs are due at 40 s, and then every minute. */
  async function start(kind: Kind, brokenQuery: () => unknown, count = 3) {
    const service = new Service(kind, { usesRecord: true, leaderTimeoutMs: 5_000, handoverMs: 5_000 });
    for (const instance of service.instances.slice(count)) service.kill(instance);
    const broken = new Set<Instance>();
    const completed: Instance[] = [];
    const electedAt: number[] = [];
    for (const instance of service.instances) {
      const pool = { query: async () => broken.has(instance) && brokenQuery() };
      const sleep = (ms: number, _: null, { signal }: { signal: AbortSignal }) =>
        instance.work(ms, AbortSignal.any([signal]));
      const check = new Function('jobs', 'pool', 'sleep', recipe)(instance.raft, pool, sleep);
      void instance.raft.whileLeader(check);
      void instance.raft.whileLeader(() => electedAt.push(service.world.now));
      void instance.add({ cron: '* * * * *', timeoutMs }, () =>
        pool.query().then(() => completed.push(instance)),
      );
    }
    await service.runTo(39);
    return { service, broken, completed, electedAt };
  }

  describe.each(sweepOr<readonly Kind[]>(['replicas', 'nodes'], ['replicas']))('on %s', (kind) => {
    test('lets a healthy instance complete a run that hangs on the leader', async () => {
      const { service, broken, completed } = await start(kind, hang);
      broken.add(service.leader);
      await service.runTo(40 + timeoutMs / 1_000 + 15);
      expect(service.ticks.slice(0, 2)).toEqual([40, 40]);
      expect(completed[0]).toBe(service.starts[1]?.instance);
    });

    test.each(sweepOr([300, 700, 1_100], [300]))(
      'moves the work off a leader that stays broken after an outage of %d s',
      async (seconds) => {
        const { service, broken, completed } = await start(kind, fail);
        for (const instance of service.instances) broken.add(instance);
        await service.runTo(seconds);
        await service.world.until(() => service.leader !== undefined, 10_000);
        broken.delete(service.followers[1]);
        expect(await service.world.until(() => completed.length > 0, 600_000)).toBe(true);
      },
    );

    slowTest('leaves other jobs minutes to work while it fails everywhere', async () => {
      const { service, broken, electedAt } = await start(kind, fail);
      for (const instance of service.instances) broken.add(instance);
      await service.runTo(1_500);
      const termsMs = electedAt.slice(1).map((ms, at) => ms - electedAt[at]!);
      expect(termsMs.filter((ms) => ms > 240_000).length).toBeGreaterThanOrEqual(2);
    });

    test('ends quietly in a deploy', async () => {
      const { service } = await start(kind, fail);
      await service.stop(service.leader);
      expect(service.problems).toEqual([]);
    });
  });

  test('keeps a lone replica running', async () => {
    const { service, broken, completed, electedAt } = await start('replicas', fail, 1);
    broken.add(service.leader);
    await service.runTo(900);
    expect(electedAt.length).toBeGreaterThan(1);
    broken.clear();
    await service.runTo(970);
    expect(completed.length).toBeGreaterThan(0);
    expect(service.messages('LISTENER_FAILED')).toEqual([]);
  });
});
