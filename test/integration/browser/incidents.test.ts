// The page during incidents, and behind an application's middleware. The service runs on virtual time.
// Set SCREENSHOTS to a directory to see what the tests see.
import type { RequestListener } from 'node:http';
import type { Page } from 'playwright-core';
import { dashboard } from 'raftbeat/dashboard';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { LiveDashboard, texts, until } from '../../support/dashboard/live-page.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Instance } from '../../support/schedules/service.ts';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';

afterAll(closeBrowser);

const handlerOf = ({ raft }: Instance) => dashboard(raft, { authorize: () => true, controls: true });

async function open(handler: RequestListener) {
  const server = { handler };
  const origin = await listen((request, response) => server.handler(request, response));
  const page = await openPage('about:blank');
  onTestFinished(() => page.context().close());
  await page.clock.install();
  await page.goto(`${origin}/jobs`);
  return { page, server };
}

async function openHealthy() {
  const service = (await elected('replicas')).add();
  await service.runTo(12);
  const opened = await open(handlerOf(service.leader));
  await until(opened.page, '#verdict', 'No problems');
  return opened;
}

/** Skips `ms` on the page's clock, and returns whether the page sent a request. */
async function pollsWithin(page: Page, ms: number): Promise<boolean> {
  await page.evaluate(`{
    const original = fetch;
    window.hasPolled = false;
    window.fetch = (...args) => ((hasPolled = true), original(...args));
    undefined;
  }`);
  await page.clock.fastForward(ms);
  return page.evaluate('hasPolled');
}

async function expectToFit(page: Page, name: string): Promise<void> {
  const { SCREENSHOTS } = process.env;
  for (const width of [1_280, 375]) {
    await page.setViewportSize({ width, height: 800 });
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
    if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name}-${width}.png` });
  }
}

test.each(['replicas', 'nodes', 'groups'] as const)(
  'shows a handover of %s, and the job that it waits for',
  async (kind) => {
    const service = (await elected(kind)).add();
    await service.runTo(12);
    const { leader } = service;
    void leader.raft.whileLeader(() => new Promise(() => {}), { name: 'poll' });
    await service.runTo(12.1);
    leader.raft.resign().catch(() => {});
    const { page } = await open(handlerOf(leader));
    await until(page, '#verdict', 'Handing over leadership');
    expect(await texts(page, '#state, #leader')).toEqual(['handing over', 'Handing over']);
    expect(await page.innerText('#health')).toMatch(
      /is handing over leadership. It is waiting for the whileLeader job "poll"/,
    );
    expect(await page.innerText('body')).not.toMatch(/no leader|a leader|election is pending/i);
    await expectToFit(page, `handover-${kind}`);
  },
);

test('says that the state is unknown during a database outage', async () => {
  const service = await elected('replicas');
  service.isRecordDown = true;
  for (const method of ['read', 'swap'] as const)
    vi.spyOn(service.lease, method).mockRejectedValue(new Error('ECONNREFUSED'));
  const [follower] = service.add().add({ name: 'invoices' }).followers;
  await service.runTo(9);
  const { page } = await open(handlerOf(follower));
  await until(page, '#verdict', 'The state cannot be read');
  expect(await texts(page, '.status, .when')).toEqual(Array(6).fill('unknown'));
  expect(await page.innerText('#unreadable')).toMatch(
    /^The state of 2 schedules cannot be read on .*ECONNREFUSED/,
  );
  expect(await page.innerText('#next-step')).toContain('Check the database');
  await expectToFit(page, 'database-outage');
});

test('without a quorum, shows the cause and the next step, and folds recovery away', async () => {
  const service = (await elected('nodes')).add();
  await service.runTo(12);
  const [survivor, other] = service.followers;
  for (const instance of [service.leader, other]) service.kill(instance);
  await service.runTo(18);
  const { page } = await open(new LiveDashboard(service, survivor.raft).listener);
  await until(page, '#leader', 'No leader');
  expect(await texts(page, '#health, #next-step')).toEqual([
    'No peer answers, so this node may be the one that is cut off. No quorum: 1 of 3 voters can vote, and an election needs 2.',
    expect.stringMatching(/^Start or reconnect \S+, \S+$/),
  ]);
  expect(await page.innerText('body')).not.toContain('raftbeat recover');
  await expectToFit(page, 'no-quorum');
  await page.getByText('Full diagnosis').click();
  expect(await page.innerText('body')).toContain('raftbeat recover');
});

test('lists each poller once, also behind a load balancer', async () => {
  const service = await elected('replicas');
  const error = new Error('fetch failed', { cause: new Error('connect ECONNREFUSED') });
  for (const instance of service.instances) {
    void instance.raft.whileLeader(() => Promise.reject(error), { name: 'pollOrders', retry: true });
    for (const name of ['relayOutbox', 'syncPrices'])
      void instance.raft.whileLeader(({ signal }) => instance.work(60_000, signal), { name });
  }
  await service.runTo(30);
  let turn = 0;
  const { page } = await open((...args) => handlerOf(service.instances[turn++ % 3]!)(...args));
  await until(page, '#counts', '3 instances');
  expect(await texts(page, '#verdict, #faults b')).toEqual([
    '1 job needs attention',
    'pollOrders',
    'relayOutbox',
    'syncPrices',
  ]);
  expect(await page.innerText('#faults')).toContain('fetch failed: connect ECONNREFUSED');
  await expectToFit(page, 'failing-poller');
});

test('names the instance of each error if a poller fails on several', async () => {
  const service = await elected('replicas');
  for (const { raft, ip } of service.instances)
    void raft
      .whileLeader(() => Promise.reject(new Error(ip)), { name: 'pollOrders', retry: false })
      .catch(() => {});
  await service.runTo(30);
  let turn = 0;
  const { page } = await open((...args) => handlerOf(service.instances[turn++ % 3]!)(...args));
  await until(page, '#counts', '3 instances');
  const errors = await texts(page, '#faults .error');
  expect(errors.length).toBeGreaterThan(1);
  for (const error of errors) expect(error).toMatch(/^On /);
});

test('shows a run with a run lease on its instance, which no longer leads', async () => {
  const service = await elected('replicas');
  service.add({ cron: '30 * * * * *', runLeaseMs: 5_000 }, (_, instance) => instance.work(50_000));
  await service.runTo(11);
  const former = service.leader;
  await service.finish<unknown>(former.raft.resign());
  await service.runTo(25);
  expect(service.leader.ip).not.toBe(former.ip);
  const { page } = await open(handlerOf(service.leader));
  await until(page, '#verdict', 'No problems');
  expect(await page.innerText('.status')).toBe('running');
  expect((await texts(page, '.when'))[0]).toContain(`running on ${former.ip} since`);
});

test('says why it did not repeat a run whose retry succeeded while the dialog was open', async () => {
  const service = await elected('replicas', { logger: { info() {}, warn() {}, error() {} } });
  service.add({ cron: '30 * * * * *', retryDelaysMs: [3_000] }, ({ attempt }) => attempt === 1 && fail());
  await service.runTo(11);
  const jobs = handlerOf(service.leader);
  const { page, server } = await open(jobs);
  await page.getByRole('button', { name: 'Run again' }).click();
  await service.runTo(15);
  const posted = new Promise<void>((resolve) => {
    server.handler = (request, response) => {
      jobs(request, response);
      if (request.method === 'POST') resolve();
    };
  });
  await Promise.all([page.click('#proceed'), posted]);
  await service.runTo(20);
  await until(page, '#result', 'has completed in the meantime');
  expect(service.ticks).toEqual([10, 10]);
});

test.each([302, 401])(
  "stops polling at the application's %d, and does not ask for a token",
  async (status) => {
    const { page, server } = await openHealthy();
    const body = JSON.stringify({ code: 'UNAUTHORIZED', message: 'no session' });
    server.handler = vi.fn<RequestListener>((_, response) =>
      response.writeHead(status, { location: '/login' }).end(body),
    );
    await until(page, '#banner', 'reload the page to sign in again');
    expect(await pollsWithin(page, 3_600_000)).toBe(false);
    expect(server.handler).toHaveBeenCalledOnce();
    expect(await page.isVisible('#login')).toBe(false);
    await expectToFit(page, `expired-sign-in-${status}`);
  },
);

test('obeys a rate limiter, and stays slow afterwards', async () => {
  const { page, server } = await openHealthy();
  const { handler } = server;
  server.handler = (_, response) => response.writeHead(429, { 'retry-after': '900' }).end();
  await until(page, '#banner', 'a rate limiter');
  server.handler = handler;
  expect([await pollsWithin(page, 600_000), await pollsWithin(page, 300_000)]).toEqual([false, true]);
  await until(page, '#link-text', 'updates every 15 s');
});

test('rests while its tab is hidden', async () => {
  const { page } = await openHealthy();
  const setHidden = (value: boolean) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true })
      .dispatchEvent(new Event('visibilitychange'))`);
  await setHidden(true);
  await page.locator('#data.stale').waitFor();
  expect(await pollsWithin(page, 3_600_000)).toBe(false);
  await setHidden(false);
  await until(page, '#link-text', /^live$/);
});

test.each(["default-src 'self'", "connect-src 'none'"])(
  "says that a proxy's policy %s blocks it",
  async (policy) => {
    const jobs = handlerOf((await elected('replicas')).leader);
    const { page } = await open(async (request, response) => {
      const answer = await jobs.fetch(new Request(`http://app${request.url}`));
      response.writeHead(answer.status, [...answer.headers, ['content-security-policy', policy]].flat());
      response.end(await answer.text());
    });
    await until(page, '.banner', 'Content-Security-Policy');
    expect(await page.innerText('body')).not.toContain('connecting');
  },
);

test('"Stop requested run" does not say that it aborts the run in progress', async () => {
  const service = (await elected('replicas')).add({}, (_, on) => on.work(5_000));
  await service.runTo(11.5);
  const [follower] = service.followers;
  await service.finish(follower.control.runNow());
  const { page } = await open(handlerOf(follower));
  await page.getByRole('button', { name: /^report/ }).click();
  await page.getByRole('button', { name: 'Stop requested run' }).click();
  expect(await page.innerText('#effect')).toMatch(/^If this run has started, its signal is aborted\./);
});

test('stops a requested run and the run in progress, and then offers to run it again', async () => {
  const service = (await elected('replicas')).add({}, (_, on) => on.work(5_000).then(fail));
  await service.runTo(11.5);
  const [follower] = service.followers;
  await service.finish(follower.control.runNow());
  const { page } = await open(handlerOf(follower));
  const stop = async (name: string, isStored: () => unknown) => {
    await page.locator('#schedules').getByRole('button', { name }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Stop run' }).click();
    await vi.waitUntil(() => service.world.advance(2).then(isStored), PATIENCE_MS);
    await until(page, '#result', 'Canceled the run of “report” for');
  };
  await page.getByRole('button', { name: /^report/ }).click();
  await expectToFit(page, 'stop-run');
  await stop('Stop requested run', () => follower.status.requestedRunAtMs === undefined);
  expect(follower.attempts[0]?.wasCanceled).toBeUndefined();
  await stop('Stop run', () => follower.attempts[0]?.wasCanceled);
  await until(page, '.status', 'canceling');
  expect(await texts(page, '.details button')).toEqual(['Run now', 'Pause']);
  await service.runTo(19);
  await until(page, '.trouble', 'attempt 1 canceled');
  expect(await texts(page, '.status, .trouble button')).toEqual(['canceled', 'Run again']);
  expect(service.ticks).toEqual([10]);
  await expectToFit(page, 'canceled');
});

test.each([
  [true, 1],
  [false, 0],
])('with controls: %s, a run that waits for its retry has %d buttons to stop it', async (controls, count) => {
  const service = (await elected('replicas')).add({ retryDelaysMs: [5_000] }, fail);
  await service.runTo(11.5);
  const { page } = await open(dashboard(service.leader.raft, { authorize: () => true, controls }));
  await page.getByRole('button', { name: /^report/ }).click();
  await until(page, '.details', 'Last success');
  expect(await page.getByRole('button', { name: 'Stop run' }).count()).toBe(count);
});
