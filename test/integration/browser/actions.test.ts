// What the page says after an operator's actions, against a service on virtual time.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { act, LiveDashboard, texts, until, visit } from '../../support/dashboard/live-page.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { isInstalled } from '../../support/debian.ts';
import { fail } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Service } from '../../support/schedules/service.ts';
import { closeBrowser } from '../../support/servers/chromium.ts';
import { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

afterAll(closeBrowser);

const hasNginx = await isInstalled('nginx');
const start = () => elected('replicas', { logger: { info() {}, warn() {}, error() {} } });

async function open(service: Service, mayControl = true) {
  const live = new LiveDashboard(service, service.followers[0].raft, mayControl);
  const page = await visit(await listen(live.listener));
  await page.locator('.toggle').first().click();
  return { live, page };
}

/** Stops the page's timers, so that only an action can cause a poll. */
async function freeze(page: Page): Promise<void> {
  await page.clock.pauseAt((await page.evaluate<number>('Date.now()')) + 60_000);
}

test('the alarm clears once both of two lost runs have been run again', async () => {
  const service = await start();
  service.add({ maxAttempts: 1 }, () => service.world.now < 25_000 && fail());
  await service.runTo(32);
  const { page, live } = await open(service);
  expect(await texts(page, '#verdict, .status')).toEqual(['1 job needs attention', 'run lost']);
  for (const left of [1, 0]) {
    await act(page, 'Run again');
    await until(page, '#result', 'Requested the run');
    await page.click('#dismiss');
    await live.advance(3_000);
    await until(page, '.details', new RegExp(`(completed later.*){${2 - left}}`));
  }
  expect(await texts(page, '#verdict, .status, .trouble')).toEqual([
    'No problems seen by this instance',
    'succeeded',
  ]);
});

test('a run whose job returns on its signal is shown as canceled', async () => {
  const service = (await start()).add({}, ({ signal }) => once(signal, 'abort'));
  await service.runTo(12);
  const { page, live } = await open(service);
  await act(page, 'Stop run');
  await until(page, '#result', 'Canceled the run');
  await live.advance(4_000);
  await until(page, '.trouble', 'An operator canceled the run, and its job returned');
  expect(await texts(page, '.status, .outcome')).toEqual(['canceled', 'canceled']);
});

test('an attempt stays failed if its retry is canceled', async () => {
  const service = (await start()).add({ retryDelaysMs: [8_000] }, fail);
  await service.runTo(12);
  const { page } = await open(service);
  await act(page, 'Stop run');
  await until(page, '.outcome', 'retry canceled');
  expect(await texts(page, '.outcome .badge')).toEqual(['failed']);
  expect(await texts(page, '.status .badge')).toEqual(['failed', 'retry canceled']);
});

test('a paused schedule is counted and found as paused, even if it has failed', async () => {
  const service = (await start()).add({ maxAttempts: 1 }, fail).add({ name: 'stock' }).add({ name: 'tax' });
  await service.runTo(12);
  const { page } = await open(service);
  await act(page, 'Pause');
  await until(page, '#counts', '1 failed (paused)');
  await page.getByRole('button', { name: /^stock/ }).click();
  await act(page, 'Pause');
  await until(page, '#counts', '3 schedules: 1 failed (paused), 1 paused, 1 succeeded.');
  await page.getByRole('searchbox').fill('paused');
  expect(await texts(page, '.toggle bdi')).toEqual(['report', 'stock']);
});

/** Opens the page of a follower behind a proxy, which answers each poll with the next of `proxy.statuses`, if any. */
async function openBehindProxy(service: Service) {
  const live = new LiveDashboard(service, service.followers[0].raft);
  const proxy = { statuses: [] as number[], urls: [] as string[] };
  const url = await listen((request, response) => {
    if (!request.url?.includes('json')) return live.listener(request, response);
    proxy.urls.push(request.url);
    const status = proxy.statuses.shift();
    return status === undefined ? live.listener(request, response) : response.writeHead(status).end();
  });
  const page = await visit(url);
  await page.locator('.toggle').click();
  return { live, page, proxy };
}

const nextPoll = (page: Page, status: number) =>
  page.waitForResponse((response) => response.url().includes('json') && response.status() === status);

test('after a proxy’s 503, an action shows at once, and polling is back to normal', async () => {
  const service = (await start()).add();
  await service.runTo(12);
  const { page, proxy } = await openBehindProxy(service);
  proxy.statuses.push(503);
  await nextPoll(page, 503);
  await nextPoll(page, 200);
  await freeze(page);
  await act(page, 'Pause');
  await until(page, '.status', 'paused');
  expect(await texts(page, '#link-text, #counts')).toEqual(['live', '1 schedule: 1 paused.']);
});

test('a refused poll after an action neither dims nor slows the page, which asks again', async () => {
  const service = (await start()).add();
  await service.runTo(12);
  const { page, proxy } = await openBehindProxy(service);
  proxy.statuses.push(429);
  await until(page, '#banner', 'a rate limiter');
  await freeze(page);
  await until(page, '#link-text', 'updates every 15 s');
  proxy.statuses.push(429);
  await Promise.all([nextPoll(page, 429), act(page, 'Pause')]);
  await page.clock.runFor(2_000);
  await until(page, '.status', 'paused');
  expect(await page.innerText('#link-text')).toContain('updates every 15 s');
});

test('asks about the right to act once a minute', async () => {
  const service = (await start()).add();
  await service.runTo(12);
  const { page, proxy } = await openBehindProxy(service);
  const checks = () => proxy.urls.filter((url) => url.includes('access')).length;
  await nextPoll(page, 200);
  await nextPoll(page, 200);
  expect(checks()).toBe(1);
  await page.clock.fastForward(60_000);
  await expect.poll(checks).toBe(2);
});

test('the result of an action expires', async () => {
  const service = (await start()).add();
  await service.runTo(12);
  const { page } = await open(service);
  await act(page, 'Pause');
  await until(page, '#result', 'Paused');
  await page.clock.fastForward(8_000);
  expect(await page.textContent('#result')).toBe('');
});

test('a user who may only view gets no buttons', async () => {
  const service = (await start()).add({ maxAttempts: 1 }, fail);
  await service.runTo(12);
  const { page } = await open(service, false);
  await nextPoll(page, 200);
  await nextPoll(page, 200);
  expect(await texts(page, '.details, #schedules button:not(.toggle)')).toHaveLength(1);
  expect(await page.innerText('#limits')).toBe('You may view the schedules, but not change them.');
});

test('a run at startup is not called manual, and a thrown response shows its message', async () => {
  const service = await start();
  service.add({ firstRun: 'at-startup', maxAttempts: 1 }, () =>
    Promise.reject({ status: 500, body: { message: 'the ledger is locked' } }),
  );
  await service.runTo(9);
  const { page } = await open(service);
  expect(await texts(page, '[data-label=attempt], .reason')).toEqual([
    '1, extra run',
    '500: the ledger is locked',
  ]);
});

test.runIf(hasNginx)('works behind nginx, under a path prefix and a rate limit', async () => {
  const service = (await start()).add();
  await service.runTo(12);
  const backend = await listen(new LiveDashboard(service, service.followers[0].raft).listener);
  const [directory, remove] = await makeDirectory();
  onTestFinished(remove);
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (it) => `${it}_temp_path ${it};`,
  );
  const args = (port: string): readonly string[] => {
    writeFileSync(
      `${directory}/nginx.conf`,
      `daemon off; master_process off; pid nginx.pid; events {}
      http {
        access_log off; ${temporary.join('')}
        limit_req_zone $binary_remote_addr zone=page:1m rate=40r/m;
        server {
          listen 127.0.0.1:${port};
          location /ops/jobs/ { limit_req zone=page burst=2 nodelay; proxy_pass ${backend}/; }
        }
      }`,
    );
    return ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'];
  };
  const nginx = await Server.start({ name: 'nginx', args });
  onTestFinished(() => nginx.end());

  const page = await visit(`http://${nginx.address}/ops/jobs/`);
  await page.locator('.toggle').click();
  await page.getByRole('button', { name: 'Pause' }).click();
  await until(page, '#link-text', 'slowed down');
  expect(await page.isVisible('#banner')).toBe(false);
  // The limit runs on real time. The page now waits long enough for the burst to drain.
  await delay(3_500);
  await page.click('#proceed');
  await until(page, '.status', 'paused');
  expect(await page.innerText('#result')).toBe('Paused “report”.');
});
