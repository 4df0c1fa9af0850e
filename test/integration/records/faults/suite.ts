// The connection faults that every built-in record must survive, as a lease and for schedules.

import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, type ExpectStatic, test, vi } from 'vitest';
import { ConnectionOwner } from '../../../../src/replicas/connections/connection-owner.ts';
import { readDocument } from '../../../docs/documents.ts';
import { cleanups } from '../../../support/cleanups.ts';
import { compiled } from '../../../support/compiled.ts';
import { Run } from '../../../support/runs.ts';
import { FaultyProxy } from '../../replicas/proxy.ts';
import { create } from '../create.ts';
import { connect } from '../open.ts';
import { RecordUser, type Use, type UserOptions } from './record-user.ts';

export interface FaultServer {
  /** Connects with an ordinary account, which works on both servers. */
  readonly url: string;
  crash(): Promise<unknown>;
  recover(): Promise<unknown>;
  end(): Promise<unknown>;
  /** Leaves new connections unanswered until the result is disposed. */
  stall(): Disposable;
  /** Omit it if this kind of server never blocks a host. */
  countFailedHandshakes?(): Promise<number>;
  /** Makes new connections fail, by changing a password or a certificate. Returns a function that undoes it. */
  changeCredentials(): Promise<() => Promise<unknown>>;
  /** Omit it if this kind of server has no read-only mode. */
  setReadOnly?(isReadOnly: boolean): Promise<unknown>;
  /** Blocks writes to the named records. Omit it if this kind of server has no locks. */
  lock?(names: readonly string[]): Promise<{ countWaiting(): Promise<number>; release(): Promise<unknown> }>;
}

export interface Backend {
  /** Starts two independent servers. */
  start(): Promise<readonly [FaultServer, FaultServer]>;
  /** The optional faults that `FaultServer` implements. */
  readonly hasReadOnlyMode: boolean;
  readonly hasLocks: boolean;
  /** The uses whose connections belong to a driver's pool, and the sentence of the manual that states the limit. */
  readonly pooled?: { readonly uses: readonly Use[]; readonly page: string; readonly limit: RegExp };
}

const USES: readonly Use[] = ['lease', 'schedules'];
const LIFETIME_MS = 1_500;
const SERVICE = await compiled(new URL('service.ts', import.meta.url));
const call = () => ({ signal: new AbortController().signal });

export function connectionFaultSuite({ start, hasReadOnlyMode, hasLocks, pooled }: Backend): void {
  let first: FaultServer;
  let second: FaultServer;
  beforeAll(async () => {
    [first, second] = await start();
  });
  afterAll(() => Promise.all([first.end(), second.end()]));

  const isOwned = (use: Use) => pooled?.uses.includes(use) !== true;

  async function working(expect: ExpectStatic, use: Use, options?: UserOptions): Promise<RecordUser> {
    const user = await RecordUser.start(expect, use, first.url, options);
    await user.works();
    return user;
  }

  /** For faults of the whole server, which cannot run beside other tests. */
  async function bothWorking(expect: ExpectStatic) {
    const users = await Promise.all(USES.map((use) => working(expect, use)));
    const each = (step: (user: RecordUser) => unknown) => Promise.all(users.map(step));
    return {
      users,
      each,
      [Symbol.asyncDispose]: async () => void (await each((user) => user[Symbol.asyncDispose]())),
    };
  }

  async function readFrom({ url }: FaultServer, name: string): Promise<string | null> {
    const records = connect(url);
    return records.open(name).read(call()).finally(records.close);
  }

  /** Copies the record to the second server, and sends new connections there. Returns the copied value. */
  async function move(...users: readonly [RecordUser, ...RecordUser[]]): Promise<string | null> {
    const value = await readFrom(first, users[0].name);
    await create(second.url, users[0].name, value ?? '');
    for (const { proxy } of users) proxy.target = Number(new URL(second.url).port);
    return value;
  }

  async function expectMoved(expect: ExpectStatic, user: RecordUser, copied: string | null): Promise<void> {
    await expect.poll(() => readFrom(second, user.name), { interval: 500 }).not.toBe(copied);
    await user.works();
    user.expectEveryRun({ mayRepeat: true });
  }

  describe.concurrent.each(USES)('with the record used for the %s', (use) => {
    test('a login may take longer than a call', async ({ expect }) => {
      // These settings limit a call to 2.5 s for the lease, and to 2 s for the schedule.
      await using user = await working(expect, use, { loginMs: 3_000, runLeaseMs: 12_000 });
      expect(user.failedCalls).toBeGreaterThan(0);
      await user.works();
      user.expectUndisturbed();
    });

    test('a silent connection is replaced', async ({ expect }) => {
      await using user = await working(expect, use, { leaderTimeoutMs: 8_000 });
      user.proxy.silence();
      await expect.poll(() => user.failedCalls).toBeGreaterThan(0);
      await user.works();
      user.expectUndisturbed();
      user.proxy.closeConnections();
    });

    test('a stored swap whose reply is lost rejects, and work continues', async ({ expect }) => {
      await using user = await working(expect, use);
      user.beforeSwap = () => {
        user.proxy.nextRequest = 'reset';
      };
      await expect.poll(() => user.rejected).toHaveLength(1);
      await user.works();
      user.expectUndisturbed();
    });

    test('the server may close an idle connection', async ({ expect }) => {
      await using user = await working(expect, use);
      for (const _ of [1, 2]) {
        user.proxy.closeConnections();
        await user.works();
      }
      user.expectUndisturbed();
    });

    test('when the old server fails, work continues at the same address', async ({ expect }) => {
      await using user = await working(expect, use);
      const copied = await move(user);
      user.proxy.closeConnections();
      await expectMoved(expect, user, copied);
    });
  });

  test.for(['answers', 'is silent'])(
    'the process exits after stop() if the server %s',
    async (state, { expect, skip }) => {
      // A pool is the application's to close, and may wait for a silent server.
      skip(state === 'is silent' && pooled !== undefined);
      const url = new URL(first.url);
      using proxy = await FaultyProxy.start(Number(url.port));
      url.port = String(proxy.port);
      await using service = new Run([SERVICE, url.href]);
      await service.says(/running the job/);
      proxy.isPartitioned = state === 'is silent';
      if (proxy.isPartitioned) await service.says(/cannot use the shared record/);
      service.signal('SIGTERM');
      await service.says(/^stopped$/m);
      const stoppedAt = performance.now();
      expect(await service.ends(), service.output).toBe(0);
      // A pending login would hold the process for 30 s.
      expect(performance.now() - stoppedAt).toBeLessThan(10_000);
    },
  );

  test('after the server restarts, a leader is elected and no run is lost', async ({ expect }) => {
    await using both = await bothWorking(expect);
    const [{ replica }] = both.users as [RecordUser];
    const token = replica.fencingToken as number;
    await first.crash();
    await both.each(async (user) => {
      user.proxy.closeConnections();
      await user.reports(/RECORD_UNAVAILABLE|SCHEDULE_STATE_FAILED/);
    });
    await expect.poll(() => replica.isLeader()).toBe(false);
    // An outage does not fail start().
    await replica.stop();
    await replica.start();
    await first.recover();
    await both.each((user) => user.works());
    expect(replica.fencingToken).toBeGreaterThan(token);
    await both.each((user) => user.expectEveryRun());
    expect(both.users[0]?.problems.join()).not.toContain('RECORD_ROLLED_BACK');
  });

  test('after the server stalls, work continues, and abandoned logins do not count against the host', async ({
    expect,
  }) => {
    await using both = await bothWorking(expect);
    const before = await first.countFailedHandshakes?.();
    {
      using _stall = first.stall();
      for (const { proxy } of both.users) {
        proxy.forwardsResets = true;
        proxy.closeConnections();
      }
      await expect.poll(() => both.users[0]?.failedCalls).toBeGreaterThan(4);
    }
    await both.each((user) => user.works());
    await both.each((user) => user.expectEveryRun());
    // Each user may close one spare login just after the server has greeted it.
    if (before !== undefined)
      expect((await first.countFailedHandshakes!()) - before).toBeLessThanOrEqual(USES.length);
  });

  test.runIf(hasLocks)('while the row is locked, waiting writes do not pile up', async ({ expect }) => {
    await using both = await bothWorking(expect);
    const lock = await first.lock!(both.users.map(({ name }) => name));
    await both.each((user) => user.reports(/RECORD_UNAVAILABLE|SCHEDULE_STATE_FAILED/));
    await expect.poll(() => both.users[0]?.failedCalls).toBeGreaterThan(4);
    const waiting = await lock.countWaiting();
    await lock.release();
    expect(waiting).toBeLessThanOrEqual(4);
    await both.each((user) => user.works());
    await both.each((user) => user.expectEveryRun());
  });

  describe('with a short connection lifetime', () => {
    beforeEach(
      () => void vi.spyOn(ConnectionOwner.prototype, 'lifetimeMs', 'get').mockReturnValue(LIFETIME_MS),
    );

    test('replacing the connection disturbs nothing', async ({ expect }) => {
      await using both = await bothWorking(expect);
      await delay(3 * LIFETIME_MS);
      await both.each((user) => user.works());
      await both.each((user) => user.expectUndisturbed());
      expect(both.users.map(({ failedCalls }) => failedCalls)).toEqual([0, 0]);
    });

    test('when the address moves and the old server stays writable, the record follows or its page says otherwise', async ({
      expect,
    }) => {
      await using both = await bothWorking(expect);
      await both.each(async (user) => {
        const copied = await move(user);
        if (!isOwned(user.use)) {
          await delay(3 * LIFETIME_MS);
          expect(await readFrom(second, user.name)).toBe(copied);
          expect(readDocument(pooled!.page).text).toMatch(pooled!.limit);
          user.proxy.closeConnections();
        }
        await expectMoved(expect, user, copied);
        const left = await readFrom(first, user.name);
        await user.works();
        expect(await readFrom(first, user.name)).toBe(left);
      });
    });

    test.runIf(isOwned('lease'))(
      'a leader on the old server steps down for the one on the new server',
      async ({ expect }) => {
        await using old = await working(expect, 'lease');
        await using next = await RecordUser.start(expect, 'lease', second.url, { name: old.name });
        await next.works();
        expect(old.replica.isLeader()).toBe(true);
        old.proxy.target = next.proxy.target;
        await expect.poll(() => old.replica.leader?.ip).toBe(next.replica.label);
        expect([old.replica.isLeader(), next.replica.isLeader()]).toEqual([false, true]);
      },
    );

    test.runIf(hasReadOnlyMode)(
      'when the old server turns read-only, even a replica with priority 0 follows',
      async ({ expect }) => {
        await using both = await bothWorking(expect);
        const [leader, schedules] = both.users as [RecordUser, RecordUser];
        await using observer = await RecordUser.start(expect, 'lease', first.url, {
          name: leader.name,
          priority: 0,
        });
        await first.setReadOnly!(true);
        cleanups.push(() => first.setReadOnly!(false));
        await both.each((user) => user.reports(/read.only/));
        await expect.poll(() => observer.replica.leader).toBeNull();
        await expectMoved(expect, leader, await move(leader, observer));
        await expectMoved(expect, schedules, await move(schedules));
        await expect.poll(() => observer.replica.leader?.ip).toBe(leader.replica.label);
      },
    );

    test('after a password or certificate changes, open connections work, and new ones work once it is fixed', async ({
      expect,
    }) => {
      await using both = await bothWorking(expect);
      const undo = await first.changeCredentials();
      try {
        if (isOwned('lease')) await both.users[0]?.reports(/RECONNECT_FAILED/);
        await both.each((user) => user.works());
        await both.each((user) => user.expectUndisturbed());
        await both.each(async (user) => {
          user.proxy.closeConnections();
          await expect.poll(() => user.failedCalls).toBeGreaterThan(1);
          await user.reports(/RECORD_UNAVAILABLE|SCHEDULE_STATE_FAILED/);
        });
      } finally {
        await undo();
      }
      await both.each((user) => user.works());
      await both.each((user) => user.expectEveryRun());
    });
  });
}
