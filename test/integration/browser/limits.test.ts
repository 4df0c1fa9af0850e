// The page claims only what its instance knows. Most services run on virtual time.
import { once } from 'node:events';
import type { Page } from 'playwright-core';
import { MemoryStore, RaftNode } from 'raftbeat';
import { dashboard } from 'raftbeat/dashboard';
import { HttpTransport } from 'raftbeat/http';
import { cancelRun, schedule } from 'raftbeat/schedule';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { act, LiveDashboard, texts, until, visit } from '../../support/dashboard/live-page.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { runningClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { fail, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, KINDS, type Kind, type Service } from '../../support/schedules/service.ts';
import { closeBrowser } from '../../support/servers/chromium.ts';

afterAll(closeBrowser);

const start = (kind: Kind = 'replicas') => elected(kind, { logger: { info() {}, warn() {}, error() {} } });
const nextPoll = (page: Page) => page.waitForResponse((response) => response.url().includes('json'));

async function open(service: Service, raft: Parameters<typeof dashboard>[0] = service.followers[0].raft) {
  const live = new LiveDashboard(service, raft);
  const server = { isUp: true };
  const page = await visit(
    await listen((request, response) =>
      server.isUp ? live.listener(request, response) : response.destroy(),
    ),
  );
  return { live, page, server };
}

test.each(KINDS)('on a follower of %s, a canceled job needs attention until it has ended', async (kind) => {
  const service = (await start(kind)).add({ cron: '30 * * * * *' }, (_, on) => on.work(30_000).then(fail));
  await service.runTo(12);
  const { live, page } = await open(service);
  await page.click('.toggle');
  await act(page, 'Stop run');
  await until(page, '#result', 'Canceled the run');
  await live.advance(22_000);
  await nextPoll(page);
  await until(page, '.status', 'canceling');
  expect(service.leader.faults).toMatchObject([{ state: 'hung' }]);
  expect(await texts(page, '#verdict, .status')).toEqual(['1 job needs attention', 'canceling']);
  expect(await page.innerText('.trouble')).toContain(
    `its job on ${service.leader.ip} has not been seen to end`,
  );
  await live.advance(10_000);
  await until(page, '.status', 'canceled');
  expect(await page.innerText('.trouble')).not.toContain('seen to end');
});

test('a follower that missed the runs skipped in an outage limits its all-clear to itself', async () => {
  const service = (await start()).add({ cron: '*/3 * * * * *' });
  await service.runTo(12);
  const [follower] = service.followers;
  service.isRecordDown = follower.isDisconnected = true;
  await service.runTo(47);
  service.isRecordDown = false;
  // The follower reconnects after a success has cleared the stored loss.
  await service.runTo(60);
  follower.isDisconnected = false;
  await service.runTo(65);
  const ofLeader = await open(service, service.leader.raft);
  expect(await ofLeader.page.innerText('.status')).toBe('run lost');
  const { page } = await open(service, follower.raft);
  expect(await page.innerText('#verdict')).toBe('No problems seen by this instance');
});

test.each([
  ['node', 'nodes', 'raft'],
  ['replica', 'replicas', 'raft'],
  ['group', 'groups', 'raft'],
  ['host', 'groups', 'process'],
] as const)('a stopped %s knows neither the leader nor the schedules', async (_, kind, target) => {
  const service = (await start(kind)).add();
  await service.runTo(12);
  const [follower] = service.followers;
  await service.finish(follower.process.stop());
  const { page } = await open(service, follower[target]);
  expect(await texts(page, '#state, #leader, #verdict, #counts')).toEqual([
    'stopped',
    'Unknown',
    'Unknown',
    'The current state of the jobs and schedules is unknown.',
  ]);
  expect(await page.innerText('body')).not.toMatch(/no leader|a leader|no schedules|waiting|was lost/i);
});

test.each(KINDS)('while stop() waits for a run, the page of %s says that it may be running', async (kind) => {
  const service = (await start(kind)).add({}, (_, on) => on.work(30_000));
  await service.runTo(12);
  const { ip, raft, process } = service.leader;
  const { live, page } = await open(service, raft);
  await page.click('.toggle');
  void process.stop();
  await live.advance(15_000);
  await until(page, '#state', 'stopped');
  const stopped = `${ip} has stopped, so it does not know the state of the cluster.`;
  expect(await page.innerText('#banner')).toBe(`${stopped} It may still be finishing a scheduled run.`);
  expect(await texts(page, '.details button')).toEqual([]);
  await live.advance(20_000);
  await until(page, '#banner', /cluster\.$/);
});

test('can stop a run while the polls fail, because the action may reach another instance', async () => {
  const service = (await start()).add({}, (_, on) => on.work(30_000));
  await service.runTo(12);
  const live = new LiveDashboard(service, service.followers[0].raft);
  let dropsPolls = false;
  const page = await visit(
    await listen((request, response) =>
      dropsPolls && request.method === 'GET' ? response.destroy() : live.listener(request, response),
    ),
  );
  await page.click('.toggle');
  dropsPolls = true;
  await until(page, '.status', 'unknown');
  expect(await texts(page, '.details button')).toEqual(['Stop run', 'Run now', 'Pause']);
  await act(page, 'Stop run');
  await until(page, '#result', 'Canceled the run');
});

test.each(KINDS)('once the server of %s is gone, nothing is in the present tense', async (kind) => {
  const service = (await start(kind))
    .add({}, (_, on) => on.work(60_000))
    .add({ name: 'stock', retryDelaysMs: [8_000] }, fail)
    .add({ name: 'tax' });
  const { ip, raft } = service.leader;
  void raft.whileLeader(({ signal }) => once(signal, 'abort'), { name: 'poll' });
  await service.runTo(12);
  const { page, server } = await open(service, raft);
  for (const toggle of await page.locator('.toggle').all()) await toggle.click();
  const claims = () => texts(page, '#verdict, #counts, #faults, .status, #schedules button');
  const before = await claims();
  expect(await page.innerText('#schedules')).toContain(`running on ${ip}`);

  server.isUp = false;
  await until(page, '#banner', 'the server is unreachable');
  expect(await texts(page, '#verdict, #faults li, .status')).toEqual([
    '1 job needed attention',
    expect.stringContaining(`unknown on ${ip}, last reported as running`),
    ...Array(3).fill('unknown'),
  ]);
  expect(await texts(page, '.when, #peers, .details, #counts').then(String)).not.toMatch(
    /running|(?<!Run )\bnow\b|\bago\b|\bin \d|retrying|never/,
  );
  expect(await page.locator('.bars[aria-label*=running]').count()).toBe(0);
  expect(await page.innerText('.trouble')).toMatch(/^At the last update:.*attempt 1 failed/s);

  server.isUp = true;
  await until(page, '#link-text', /^live$/);
  expect(await claims()).toEqual(before);
});

test.each([
  [false, [], 'You may view the schedules, but not change them.'],
  [true, ['Run now', 'Pause'], ''],
])('has no buttons, but keeps updating, until a slow authorize returns %s', async (result, buttons, note) => {
  const service = (await start()).add();
  await service.runTo(12);
  let decide = (_: boolean): void => {};
  const check = vi.fn(() => new Promise<boolean>((resolve) => (decide = resolve)));
  const authorize = (_: unknown, access: string) => access === 'view' || check();
  const page = await visit(await listen(dashboard(service.leader.raft, { authorize, controls: true })));
  await page.click('.toggle');
  await nextPoll(page);
  expect(await texts(page, '#link-text, .details button, #limits')).toEqual(['live', '']);
  decide(result);
  await until(page, '#scheduling', note || 'Run now');
  expect(await texts(page, '.details button, #limits')).toEqual([...buttons, note]);
  expect(check).toHaveBeenCalledOnce();
});

test('does not call the return of a canceled job its last success', async () => {
  const service = (await start()).add(
    {},
    ({ signal }) => service.ticks.length === 1 && once(signal, 'abort'),
  );
  await service.runTo(12);
  const { live, page } = await open(service);
  await page.click('.toggle');
  await act(page, 'Stop run');
  await until(page, '#result', 'Canceled the run');
  await live.advance(4_000);
  await until(page, '.status', 'canceled');
  expect(await page.innerText('.details .buttons span')).toBe('Last success: never');
  await live.advance(6_000);
  await until(page, '.details', /Last success: \d/);
});

test('says why a failure on a node without a secret has no error text', async () => {
  const ip = await freeAddress();
  const parts = { transport: new HttpTransport(), store: new MemoryStore(), clock: runningClock() };
  const node = new RaftNode({ ip, registry: true, ...parts }).on('error', () => {});
  onTestFinished(() => node.stop());
  await node.start();
  void schedule(node, { name: 'report', cron: '0 3 1 1 *', firstRun: 'at-startup', maxAttempts: 1 }, fail);
  const page = await visit(await listen(dashboard(node, { authorize: () => true })));
  await page.click('.toggle');
  await until(page, '.outcome', 'failed');
  const note = `The error is not in the history; see the log of ${ip}. Either space is short, or the history option omits errors, as it does by default in a registry without a secret.`;
  // This node made the attempt, so its fault has the error.
  expect(await page.innerText('.trouble')).toContain('mail server is down');
  expect(await texts(page, '.reason')).toEqual([note]);

  // The status page hides errors, so it cannot tell whether they are stored.
  const statusPage = await visit(`http://${ip}/raft/ui`);
  await statusPage.click('.toggle');
  expect(await statusPage.innerText('#scheduling')).toContain('Errors are hidden');
  expect(await statusPage.innerText('#scheduling')).not.toContain('not in the history');
});

test('the dialog that stops a run has no button named "Cancel"', async () => {
  const service = (await start()).add({}, (_, on) => on.work(5_000));
  await service.runTo(12);
  const { page } = await open(service);
  await page.click('.toggle');
  await page.getByRole('button', { name: 'Stop run' }).click();
  expect(await texts(page, 'dialog button')).toEqual(['Go back', 'Stop run']);
});

test('a schedule whose retry was canceled is counted and found as canceled', async () => {
  const service = (await start()).add({ retryDelaysMs: [8_000] }, fail).add({ name: 'stock' });
  await service.runTo(12);
  const [{ raft }] = service.followers;
  await service.finish(cancelRun(raft, 'report', new Date(wallMs(10))));
  const { page } = await open(service, raft);
  expect(await page.innerText('#counts')).toBe('2 schedules: 1 failed (retry canceled), 1 succeeded.');
  await page.getByRole('searchbox').fill('canceled');
  expect(await texts(page, '.toggle bdi')).toEqual(['report']);
});

test('a trouble box gives every time in the schedule’s zone', async () => {
  const service = (await start()).add(
    { timeZone: 'Asia/Tokyo', maxAttempts: 1 },
    ({ scheduledAt }) => scheduledAt.getTime() < wallMs(25) && fail(),
  );
  await service.runTo(22);
  const { live, page } = await open(service);
  const zones = async () => new Set((await page.innerText('.trouble')).match(/(?<=:\d\d:\d\d)[. ][\w+]+/g));
  expect(await page.innerText('.trouble')).toContain('gave up on the runs from');
  expect(await zones()).toEqual(new Set([' GMT+9']));
  await live.advance(10_000);
  await until(page, '.trouble', 'recently skipped or gave up');
  expect(await zones()).toEqual(new Set([' GMT+9']));
});

test('a trouble box leaves the times in a job’s error as they are', async () => {
  const error = 'no run for 2026-03-01T00:00:00.000Z, or for 0000-00-00T00:00:00.000Z';
  const service = (await start()).add({ timeZone: 'Asia/Tokyo', maxAttempts: 1 }, () => {
    throw new Error(error);
  });
  await service.runTo(22);
  const { page } = await open(service);
  const message = await page.innerText('.trouble > p.error');
  expect(message).toMatch(/gave up on the runs from .* GMT\+9 through .* GMT\+9;/);
  expect(message).toContain(error);
});
