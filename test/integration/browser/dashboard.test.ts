// The page's schedules, controls and sign-in, against the real handler with reports that each test makes up.
import type { Page } from 'playwright-core';
import type { JobsReport } from 'raftbeat/dashboard';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { pageRequestOf, respond } from '../../../src/observe/dashboard/respond.ts';
import type { SchedulesReply, SchedulesRequest } from '../../../src/wire/schedules.ts';
import { TOKEN } from '../../support/dashboard/mounted.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import {
  attemptOf,
  DAY,
  failedSchedule,
  NIGHT,
  reportOf,
  scheduleOf,
} from '../../support/dashboard/reports.ts';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';
import { LEADER } from '../../support/virtual/watched.ts';

afterAll(closeBrowser);

async function open(report: JobsReport, { controls = true, token = null as string | null, query = '' } = {}) {
  const server = {
    report,
    actions: [] as SchedulesRequest[],
    refusal: null as SchedulesReply | null,
    /** Makes a proxy answer with 502, or not at all. */
    outage: null as 'all' | 'POST' | 'hang' | null,
    posts: 0,
  };
  const ask = async (request: SchedulesRequest): Promise<SchedulesReply> => {
    if (request.action === undefined) return server.report;
    server.actions.push(request);
    return server.refusal ?? { action: request.action, schedule: request.schedule ?? '' };
  };
  const origin = await listen(async (request, response) => {
    if (request.method === 'POST') server.posts++;
    if (server.outage === 'hang') return;
    if (server.outage === 'all' || server.outage === request.method)
      return void response.writeHead(502).end();
    const { status, headers, body } = await respond(pageRequestOf(request), { token, controls, ask });
    response.writeHead(status, headers).end(body);
  });
  const page = await openPage('about:blank');
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on(
    'console',
    (message) => /Content.Security.Policy/.test(message.text()) && errors.push(message.text()),
  );
  onTestFinished(async () => {
    await page.context().close();
    expect(errors).toEqual([]);
  });
  await page.goto(`${origin}/jobs${query}`);
  await page.locator('#data:visible, #login:visible').waitFor();
  return { page, server };
}

const texts = (page: Page, selector: string) => page.locator(selector).allInnerTexts();
const until = (page: Page, selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).waitFor();
const focused = (page: Page) => page.evaluate('document.activeElement.innerText');

async function confirm(page: Page, name: string): Promise<void> {
  await page.locator('#schedules').getByRole('button', { name }).first().click();
  await page.getByRole('dialog').getByRole('button', { name }).click();
}

const retrying = scheduleOf('retrying', [attemptOf(0, { result: 'timedOut' })]);
const EVERY_STATE = [
  scheduleOf('berlin', undefined, { timeZone: 'Europe/Berlin' }),
  scheduleOf('new', []),
  scheduleOf('paused', undefined, { pausedAtMs: NIGHT, nextRunAtMs: null }),
  scheduleOf('running', [
    attemptOf(1, { result: 'unknown', finishedAtMs: null }),
    attemptOf(0, { result: 'running' }),
  ]),
  scheduleOf('cut short', [attemptOf(0, { wasAborted: true })]),
  { ...retrying, lastRun: { ...retrying.lastRun!, retryAtMs: NIGHT + 6 * 3_600_000 } },
  scheduleOf('skipped', [attemptOf(3)], {
    fault: { state: 'failed', message: 'skipped three runs' },
    lostRuns: { firstMs: NIGHT - 2 * DAY, lastMs: NIGHT },
  }),
  failedSchedule('invoices'),
];

test('lists the jobs in trouble first, with their errors, and every time with its zone', async () => {
  const { page } = await open(
    reportOf(EVERY_STATE, { jobFaults: [{ state: 'retrying', message: 'the poller threw' }] }),
  );
  expect(await texts(page, '#leader, #verdict')).toEqual(['a', '5 jobs need attention']);
  expect(await texts(page, '#faults li')).toEqual([
    expect.stringMatching(/^unnamed retrying on a\s+the poller threw$/),
  ]);
  expect(await texts(page, '.toggle bdi')).toEqual([
    'invoices',
    'skipped',
    'cut short',
    'retrying',
    'paused',
    'berlin',
    'new',
    'running',
  ]);
  expect(await texts(page, '.status')).toEqual([
    'failed',
    'run lost',
    'aborted',
    'retrying',
    'paused',
    'succeeded',
    'not run yet',
    'running',
  ]);
  expect(await texts(page, '.schedule:has-text("berlin") .when')).toEqual([
    '5 h ago\n2027-01-10 04:00:00 CET',
    'in 19 h\n2027-01-11 04:00:00 CET',
  ]);
  expect((await texts(page, '.schedule:has-text("retrying") .when'))[1]).toBe(
    'retry in 1 h\n2027-01-10 09:00:00 UTC',
  );
  expect((await texts(page, '.trouble'))[0]).toMatch(
    /^the mail server is down\s+Run for 2027-01-10 03:00:00 UTC: attempt 1 failed on a after 4.0 s/,
  );
  const offers = await page
    .locator('[data-action=runAgain]')
    .evaluateAll((all) => all.map((each) => each.ariaLabel));
  expect(offers).toEqual([
    'Run again: invoices, 2027-01-10 03:00:00 UTC',
    'Run again: skipped, 2027-01-10 03:00:00 UTC',
    'Run again: skipped, 2027-01-08 03:00:00 UTC',
    'Run again: cut short, 2027-01-10 03:00:00 UTC',
    'Run again: retrying, 2027-01-10 03:00:00 UTC',
  ]);
});

test('draws attempts by duration, and marks a failure with a shape and a text', async () => {
  const { page } = await open(reportOf([failedSchedule('invoices')]));
  const bars = page
    .getByRole('img', { name: 'oldest first: succeeded, 1.0 s; failed, 4.0 s' })
    .locator('.bar');
  const shapes = await bars.evaluateAll((all) =>
    all.map((bar) => [bar.querySelector('rect').getAttribute('height'), bar.querySelectorAll('path').length]),
  );
  expect(shapes).toEqual([
    ['6', 0],
    ['24', 1],
  ]);
});

test('offers an old failure again unless a later attempt completed its run', async () => {
  const attempts = [
    attemptOf(2, { result: 'failed' }),
    attemptOf(1, { result: 'failed' }),
    attemptOf(1, { attempt: 2 }),
    attemptOf(0),
  ];
  const { page } = await open(reportOf([scheduleOf('report', attempts)]));
  await page.locator('.toggle').click();
  expect(await texts(page, '.details td.n')).toEqual(['', '', '', 'Run again']);
});

test('sends each action once, and only after a confirmation', async () => {
  const schedule = 'eu/a&b=c #1+';
  const { page, server } = await open(reportOf([failedSchedule(schedule)]));
  await page.getByRole('button', { name: 'Run again' }).click();
  await page.getByRole('button', { name: 'Go back' }).click();
  await confirm(page, 'Run again');
  await until(page, '#result', `Requested the run of “${schedule}” for 2027-01-10 03:00:00 UTC.`);
  await confirm(page, 'Run now');
  await until(page, '#result', 'Requested a run');
  await confirm(page, 'Pause');
  await until(page, '#result', 'Paused');
  server.report = reportOf([{ ...failedSchedule(schedule), pausedAtMs: NIGHT }]);
  await confirm(page, 'Resume');
  await until(page, '#result', 'Resumed');
  expect(server.actions).toEqual(
    [
      { action: 'runNow', scheduledAtMs: NIGHT, ifIncomplete: true },
      { action: 'runNow' },
      { action: 'pause' },
      { action: 'resume' },
    ].map((each) => ({ type: 'schedules', schedule, ...each })),
  );
});

test('tells a refused action from one with an unknown outcome, and repeats neither', async () => {
  const { page, server } = await open(reportOf([failedSchedule('report')]));
  server.refusal = { code: 'BUSY', message: 'a manual run is waiting' };
  await confirm(page, 'Run again');
  await until(page, '#result', '“Run again” failed: a manual run is waiting.');
  server.outage = 'POST';
  await confirm(page, 'Run again');
  await until(page, '#result', 'The outcome is unknown: the server answered with HTTP 502.');
  server.report = reportOf([]);
  await until(page, '#counts', 'No schedules');
  expect(server.posts).toBe(2);
});

test('has no actions without controls', async () => {
  const { page } = await open(reportOf([failedSchedule('report')]), { controls: false });
  await page.locator('.toggle').click();
  expect(await texts(page, '#schedules button:not(.toggle)')).toEqual([]);
  expect(await texts(page, '#limits')).toEqual([expect.stringContaining('read-only')]);
});

test('works by keyboard, and keeps the focus in a row whose button disappears', async () => {
  const { page, server } = await open(reportOf([failedSchedule('report'), scheduleOf('backup')]));
  const press = async (...keys: string[]) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await press('Tab', 'Tab', 'Tab', 'Enter');
  expect(await focused(page)).toBe('Go back');
  await press('Escape');
  expect(await focused(page)).toBe('Run again');
  await press('Enter', 'Tab', 'Enter');
  await until(page, '#result', 'Requested');
  expect(server.actions).toHaveLength(1);
  server.report = reportOf([scheduleOf('report'), scheduleOf('backup')]);
  await until(page, '#verdict', 'No problems');
  expect(await focused(page)).toMatch(/^report/);
  expect(await texts(page, '.toggle bdi')).toEqual(['report', 'backup']);
});

test('with 500 schedules, filters them, and an update disturbs neither focus, selection nor scrolling', async () => {
  const history = Array.from({ length: 10 }, (_, at) => attemptOf(10 - at));
  const schedules = Array.from({ length: 500 }, (_, at) => scheduleOf(`tenant-${at}`, history));
  const { page, server } = await open(reportOf(schedules.with(499, failedSchedule('tenant-499'))));
  expect((await texts(page, '.toggle bdi')).slice(0, 3)).toEqual(['tenant-499', 'tenant-0', 'tenant-1']);
  expect(await texts(page, '#shown')).toEqual(['Showing 50 of 500 schedules']);
  await page.getByRole('searchbox').fill('Tenant-37');
  expect(await page.locator('.schedule').count()).toBe(11);
  await page.getByRole('searchbox').fill('failed');
  expect(await texts(page, '.toggle bdi')).toEqual(['tenant-499']);
  await page.getByRole('searchbox').fill('');
  await page.getByRole('button', { name: 'Show all' }).click();
  expect(await page.locator('.schedule').count()).toBe(500);

  const row = page.locator('.schedule:has(bdi:text-is("tenant-300"))');
  await row.locator('.toggle').click();
  await row.locator('.instance').first().selectText();
  await page.evaluate(`{
    window.touched = new Set();
    for (const row of document.querySelectorAll('.schedule'))
      new MutationObserver(() => touched.add(row.querySelector('bdi').textContent))
        .observe(row, { subtree: true, childList: true, attributes: true, characterData: true });
  }`);
  const before = await row.boundingBox();
  const next = scheduleOf('tenant-300', [...history.slice(1), attemptOf(0, { instance: 'b' })]);
  server.report = reportOf(
    schedules.with(300, next).with(400, failedSchedule('tenant-400')).with(450, failedSchedule('tenant-450')),
  );
  await until(page, '#verdict', '2 jobs');
  expect(await page.evaluate('[...touched].sort()')).toEqual([
    'tenant-300',
    'tenant-400',
    'tenant-450',
    'tenant-499',
  ]);
  expect(await focused(page)).toMatch(/^tenant-300/);
  expect(await page.evaluate('String(getSelection())')).toBe('a');
  expect(Math.abs((await row.boundingBox())!.y - before!.y)).toBeLessThan(2);
});

test('shows names and errors as text, and fits them on a phone', async () => {
  const text = `<img src=x onerror=alert(1)>"&${'x'.repeat(200)}`;
  const failed = failedSchedule(text, text);
  const schedule = {
    ...failed,
    attempts: failed.attempts.map((attempt) => ({ ...attempt, instance: text })),
  };
  const { page } = await open(
    reportOf([schedule, ...EVERY_STATE], { jobFaults: [{ state: 'hung', message: text, group: text }] }),
  );
  await page.setViewportSize({ width: 360, height: 740 });
  await confirm(page, 'Run again');
  await until(page, '#result', text);
  expect(await texts(page, '.schedule:first-child :is(bdi, code, .instance), #faults p')).toEqual(
    Array(6).fill(text),
  );
  expect(await page.locator('img').count()).toBe(0);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
});

test('follows the color scheme', async () => {
  const { page } = await open(reportOf([]));
  const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
  expect(await background()).toBe('rgb(244, 245, 248)');
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await background()).toBe('rgb(13, 16, 21)');
});

test("a replica's page has no peer table, and a mounted page does not link to peers", async () => {
  const metrics = { ...LEADER, ip: 'b:1', isLeader: false };
  const { page, server } = await open(
    reportOf([], { kind: 'node', instance: 'b:1', leader: 'a:1', metrics }),
  );
  expect([await page.locator('#nodes').isVisible(), await page.locator('a').count()]).toEqual([true, 0]);
  server.report = { ...server.report, kind: 'replica' };
  await page.locator('#nodes').waitFor({ state: 'hidden' });
});

test.each([
  ['all', 'the server answered with HTTP 502'],
  ['hang', 'the server is not responding'],
] as const)('says that its data is stale during an outage (%s)', async (outage, reason) => {
  const { page, server } = await open(reportOf([scheduleOf('report')]));
  server.outage = outage;
  await until(page, '#banner', `Cannot update: ${reason}. The page shows the state at `);
  expect(await texts(page, '#link-text, .toggle bdi')).toEqual(['not updating', 'report']);
});

test('asks for the token, also if the URL has it while controls are on, and keeps it for the tab', async () => {
  const { page } = await open(reportOf([]), { token: TOKEN, query: `?token=${TOKEN}` });
  expect(await texts(page, '#login-error')).toEqual([expect.stringContaining('in the URL was not accepted')]);
  for (const wrong of ['wrong', 'не тот']) {
    await page.evaluate("document.querySelector('#login-error').replaceChildren()");
    await page.getByLabel('Access token').fill(wrong);
    await page.keyboard.press('Enter');
    await until(page, '#login-error', 'The token was not accepted.');
  }
  await page.getByLabel('Access token').fill(` ${TOKEN} `);
  await page.keyboard.press('Enter');
  await until(page, '#leader', 'a');
  await page.reload();
  await until(page, '#leader', 'a');
  expect(await page.evaluate('[localStorage.length, document.cookie]')).toEqual([0, '']);
});
