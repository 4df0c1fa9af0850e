import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { nowMs } from '../../bench/failover/watch.ts';
import { PAUSE_MS } from '../../support/patience.ts';
import { hasPm2, PM2, pm2Env } from '../../support/pm2.ts';
import { freeAddresses } from '../../support/ports.ts';
import { runExample, until } from '../../support/runs.ts';
import { hasPostgres, type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { createReleasedLease } from '../records/create.ts';
import { expectFailover, Fleet, PROGRAM, TIMEOUT } from './fleet.ts';
import { FaultyProxy } from './proxy.ts';

const isPm2Installed = await hasPm2();

/**
 * Asserts that jobs never overlap, and that each job starts within half an election timeout after the
 * previous job ends. All handovers together may exceed that limit by one pause of the machine.
 */
function expectHandovers(fleet: Fleet): void {
  const { expect } = fleet;
  const [starts, ends] = [fleet.entries('jobStart').slice(1), fleet.entries('jobEnd')];
  expect(starts).not.toEqual([]);
  const gapsMs = starts.map(({ at }, index) => at - (ends[index]?.at ?? Infinity));
  expect(Math.min(...gapsMs)).toBeGreaterThan(0);
  const excessMs = gapsMs.reduce((sum, gapMs) => sum + Math.max(0, gapMs - TIMEOUT / 2), 0);
  expect(excessMs, `gaps of ${gapsMs.join(', ')} ms`).toBeLessThan(PAUSE_MS);
}

describe.skipIf(!(await hasPostgres()))('with replica processes on PostgreSQL', () => {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres.end());

  async function startTogether(count: number, { expect }: TestContext): Promise<void> {
    await using fleet = new Fleet(postgres.url, expect);
    const pids = await fleet.start(count);
    const leader = await expectFailover(fleet, 0);
    for (const each of pids)
      await fleet.find('makeLeader', ({ pid, text }) => pid === each && text === String(leader));
  }

  // This test runs first, while the table does not exist yet. It runs alone, because 20 starting processes
  // would starve other tests of CPU.
  test('20 replicas that start together create the table and agree on a leader', (context) =>
    startTogether(20, context));

  test('leadership is handed over quickly during rolling deploys, blue/green deploys and scaling', async ({
    expect,
  }) => {
    await using fleet = new Fleet(postgres.url, expect);
    let pids = await fleet.start(1);
    await fleet.nextLeader();
    /** Adds replicas, then stops the leader and the oldest followers. */
    const change = async (added: number, removed: number): Promise<void> => {
      pids.push(...(await fleet.start(added)));
      const leader = fleet.entries('jobStart').at(-1)?.pid;
      pids = pids.toSorted((a, b) => Number(b === leader) - Number(a === leader));
      await fleet.signal(pids.splice(0, removed), 'SIGTERM');
      await fleet.find('jobStart', ({ pid }) => pids.includes(pid));
    };
    await change(1, 1);
    await change(2, 0);
    for (let count = 0; count < 3; count++) await change(1, 1);
    await change(3, 3);
    await change(7, 8);
    await change(0, 1);
    expect(fleet.entries('jobEnd').length).toBeGreaterThanOrEqual(7);
    expectHandovers(fleet);
  });

  describe.concurrent('during faults and deploys', () => {
    test('the leader keeps its lease when database calls are slow', async ({ expect }) => {
      // A call may take half of the timeout, which must cover the round trip and a pause of the machine.
      const leaderTimeoutMs = 4 * PAUSE_MS;
      using proxy = await FaultyProxy.start(postgres.port);
      await using fleet = new Fleet(proxy.url, expect);
      await createReleasedLease(postgres.url, fleet.settings.name);
      await fleet.start(2, { leaderTimeoutMs });
      await fleet.nextLeader();
      proxy.roundTripMs = leaderTimeoutMs / 5;
      await delay(1.5 * leaderTimeoutMs);
      expect(fleet.entries('jobEnd')).toEqual([]);
    });

    test('the replicas keep or regain a leader when database calls hang or get no reply', async ({
      expect,
    }) => {
      using proxy = await FaultyProxy.start(postgres.port);
      await using fleet = new Fleet(proxy.url, expect);
      await fleet.start(2);
      await fleet.nextLeader();
      proxy.lateMs = 0.7 * TIMEOUT;
      for (const fault of ['reset', 'hang', 'late'] as const) {
        proxy.nextUpdate = fault;
        await until(
          () => proxy.nextUpdate === null,
          () => 'an UPDATE',
        );
        const leaseEnd = nowMs() + TIMEOUT;
        expect((await fleet.find('leading', ({ at }) => at > leaseEnd)).at - leaseEnd).toBeLessThan(
          TIMEOUT + PAUSE_MS,
        );
      }
    });

    test.skipIf(!isPm2Installed)(
      'during `pm2 reload` in cluster mode, the handover waits for a slow job to end',
      async ({ expect }) => {
        await using fleet = new Fleet(postgres.url, expect);
        const SETTINGS = JSON.stringify({ ...fleet.settings, cleanupMs: 2.5 * TIMEOUT });
        const env = { ...pm2Env(join(fleet.directory, 'pm2')), SETTINGS };
        const pm2 = (...args: string[]) => promisify(execFile)(process.execPath, [PM2, ...args], { env });
        try {
          await pm2(
            'start',
            PROGRAM,
            '-i',
            '2',
            '--wait-ready',
            '--listen-timeout',
            '60000',
            '--kill-timeout',
            '60000',
          );
          await fleet.nextLeader();
          const old = fleet.entries('started').map(({ pid }) => pid);
          await pm2('reload', 'all');
          await fleet.find('jobStart', ({ pid }) => !old.includes(pid));
          expectHandovers(fleet);
        } finally {
          await pm2('kill');
        }
      },
    );

    test("the new leader waits for the old leader's job to stop, even if that takes 2.5 election timeouts", async ({
      expect,
    }) => {
      await using fleet = new Fleet(postgres.url, expect);
      await fleet.start(2, { cleanupMs: 2.5 * TIMEOUT });
      const { pid, at } = await fleet.nextLeader();
      await fleet.signal([pid], 'SIGTERM');
      await fleet.nextLeader(at);
      expectHandovers(fleet);
    });

    test.for(['SIGKILL', 'SIGSTOP'] as const)(
      'a new leader is elected after %s is sent to the leader, to most replicas, or to all replicas',
      async (signal, { expect }) => {
        await using fleet = new Fleet(postgres.url, expect);
        let pids = await fleet.start(4);
        let leader = await expectFailover(fleet, 0);
        const victims: number[] = [];
        for (const count of [1, 2, 1]) {
          pids = [leader, ...pids.filter((pid) => pid !== leader)];
          victims.push(...pids.splice(0, count));
          const faultAt = nowMs();
          await fleet.signal(victims, signal);
          if (pids.length === 0) await fleet.start(1);
          leader = await expectFailover(fleet, faultAt);
        }
        await fleet.signal(victims, 'SIGCONT');
        for (const each of signal === 'SIGSTOP' ? victims : [])
          await fleet.find('makeLeader', ({ pid, text }) => pid === each && text === String(leader));
      },
    );

    test('when the old replicas cannot reach the database, a new replica becomes the leader', async ({
      expect,
    }) => {
      using proxy = await FaultyProxy.start(postgres.port);
      await using fleet = new Fleet(postgres.url, expect);
      const old = await fleet.start(2, { url: proxy.url });
      const { at } = await fleet.nextLeader();
      proxy.isPartitioned = true;
      const pids = await fleet.start(2);
      const leader = await expectFailover(fleet, at);
      expect(pids).toContain(leader);
      proxy.isPartitioned = false;
      for (const each of old)
        await fleet.find('makeLeader', ({ pid, text }) => pid === each && text === String(leader));
    });

    test.for([{ wallOffsetMs: -25_000 }, { leaderTimeoutMs: TIMEOUT / 3 }])(
      'a new leader waits for the old lease to expire (new settings: %o)',
      async (settings, { expect }) => {
        using proxy = await FaultyProxy.start(postgres.port);
        await using fleet = new Fleet(postgres.url, expect);
        await fleet.start(1, { url: proxy.url });
        const { at } = await fleet.nextLeader();
        await fleet.start(2, settings);
        proxy.isPartitioned = true;
        const leader = await expectFailover(fleet, at);
        await fleet.find('leading', ({ pid }) => pid === leader);
        await fleet.find('jobEnd');
      },
    );

    test("the leader keeps its lease while the application's connection pool is full", async ({ expect }) => {
      await using fleet = new Fleet(postgres.url, expect);
      await fleet.start(2, { fillsPool: true });
      const first = await fleet.nextLeader();
      await fleet.find('leading', ({ at }) => at > first.at + 3 * TIMEOUT);
      expect(fleet.entries('jobStart', 'jobEnd')).toEqual([first]);
    });

    test('after the lease row is deleted, the replicas warn and elect a leader without split brain', async ({
      expect,
    }) => {
      await using fleet = new Fleet(postgres.url, expect);
      const pids = await fleet.start(2);
      const { at } = await fleet.nextLeader();
      const pool = new pg.Pool({ connectionString: postgres.url });
      await pool.query('DELETE FROM raftbeat_records WHERE name = $1', [fleet.settings.name]);
      await pool.end();
      await expectFailover(fleet, at);
      for (const each of pids)
        await fleet.find(
          'warning',
          ({ pid, text = '' }) => pid === each && text.startsWith('RECORD_ROLLED_BACK'),
        );
    });

    test('the example service forwards requests to the leader, and hands over leadership on SIGTERM', async ({
      expect,
    }) => {
      const [a = '', b = ''] = await freeAddresses(2);
      const start = (address: string) =>
        runExample('deployment/replica.ts', [], { DATABASE_URL: postgres.url, PORT: address.split(':')[1] });
      const post = async () => (await fetch(`http://${b}/close-books`, { method: 'POST' })).text();
      await using first = start(a);
      await first.says(/sending invoices/);
      await using second = start(b);
      await second.says(/is now the leader/);
      expect((await fetch(`http://${b}/ready`)).status).toBe(200);
      expect(await post()).toBe(`closed by http://${a}`);
      first.signal('SIGTERM');
      await Promise.all([first.ends(), second.says(/sending invoices/)]);
      expect(await post()).toBe(`closed by http://${b}`);
    });

    test.for([1, 2, 3])('%i replicas that start together agree on a leader', startTogether);
  });
});
