// The page's alarms are true at every size, and in any order. The service runs on virtual time.
// Set SCREENSHOTS to a directory to see what the tests see.
import { once } from 'node:events';
import { cancelRun, controlSchedule } from 'raftbeat/schedule';
import { afterAll, expect, test } from 'vitest';
import { recentOf } from '../../../src/schedule/state/recent.ts';
import { act, capture, LiveDashboard, texts, until, visit } from '../../support/dashboard/live-page.ts';
import { listen } from '../../support/dashboard/proxy.ts';
import { fail, hang, wallMs } from '../../support/schedules/schedule-cluster.ts';
import {
  EVERY_MINUTE,
  elected,
  type Instance,
  type Kind,
  type Service,
} from '../../support/schedules/service.ts';
import { closeBrowser } from '../../support/servers/chromium.ts';

afterAll(closeBrowser);

const CALM = 'No problems seen by this instance';
const YEARLY = { cron: '@yearly' };

const start = (kind: Kind = 'replicas') => elected(kind, { logger: { info() {}, warn() {}, error() {} } });

async function open(service: Service, instance: Instance = service.followers[0]) {
  const live = new LiveDashboard(service, instance.raft);
  return { live, page: await visit(await listen(live.listener)) };
}

test.each([
  ['returns', 'canceled'],
  ['hangs', 'canceling'],
])('among 500 schedules, a run whose job %s after "Stop run" shows as %s', async (ending, status) => {
  const service = await start();
  service.add({ cron: '30 13 * * * *' }, ({ signal }) =>
    ending === 'hangs' ? hang() : once(signal, 'abort'),
  );
  for (let at = 1; at < 500; at++) service.add({ name: `other-${at}`, cron: '35 13 * * * *' });
  await service.runTo(25);
  expect(service.starts).toHaveLength(500);
  expect(recentOf(JSON.parse(service.record.value ?? '').schedules.report)).toEqual([]);
  const { page, live } = await open(service);
  await page.fill('#filter', 'report');
  expect((await texts(page, '.when'))[0]).toContain(`running on ${service.leader.ip} since`);
  await page.click('.toggle');
  await act(page, 'Stop run');
  await until(page, '#result', 'Canceled the run');
  await live.advance(10_000);
  await until(page, '.status', status);
  expect(await texts(page, '#verdict, #counts')).toEqual([
    '1 job needs attention',
    `500 schedules: 1 ${status}, 499 succeeded.`,
  ]);
  expect(await page.innerText('.trouble')).toContain(service.leader.ip);
  await capture(page, `large-${status}`);
});

/** Opens a follower's page after the runs at 10, 20 and 30 s have failed, and the schedule was paused. */
async function loseThreeRuns(kind: Kind) {
  const job = { isBroken: true };
  const service = (await start(kind)).add({ maxAttempts: 1 }, () => job.isBroken && fail());
  await service.runTo(31);
  await service.finish(service.leader.control.pause());
  await service.runTo(34);
  const { page, live } = await open(service);
  await page.click('.toggle');
  const confirm = async (name: string): Promise<void> => {
    await page.getByRole('dialog').getByRole('button', { name }).click();
    await until(page, '#result', 'Requested');
    await page.click('#dismiss');
    await live.advance(3_000);
    const { length } = service.starts;
    await page
      .locator('.details tbody')
      .nth(length - 1)
      .waitFor();
  };
  const runAgain = async (ms: number): Promise<void> => {
    await page.locator(`[data-action=runAgain][data-at="${ms}"]`).first().click();
    await confirm('Run again');
  };
  return { service, job, page, confirm, runAgain };
}

const THREE_RUNS = /the runs from \S+ 22:13:30 UTC through \S+ 22:13:50 UTC/;

test.each(['nodes', 'replicas'] as const)(
  'on %s, an extra run that fails hides no lost run',
  async (kind) => {
    const { service, job, page, confirm, runAgain } = await loseThreeRuns(kind);
    await page.getByRole('button', { name: 'Run now' }).click();
    await confirm('Run now');
    expect(await page.innerText('.trouble')).toMatch(new RegExp(`${THREE_RUNS.source}, and the run for`));
    await capture(page, `extra-run-${kind}`);
    job.isBroken = false;
    await runAgain(service.starts[3]?.scheduledAt.getTime() as number);
    expect(await page.innerText('#verdict')).toBe('1 job needs attention');
    expect(await page.innerText('.trouble')).toMatch(new RegExp(`${THREE_RUNS.source};`));
  },
);

test.each(['nodes', 'replicas'] as const)(
  'on %s, three reruns clear the alarm, the middle one first',
  async (kind) => {
    const { job, page, runAgain } = await loseThreeRuns(kind);
    job.isBroken = false;
    await runAgain(wallMs(20));
    expect(await page.innerText('.trouble')).toMatch(
      /the run for \S+ 22:13:30 UTC, and the run for \S+ 22:13:50 UTC;/,
    );
    await capture(page, `middle-run-${kind}`);
    for (const seconds of [10, 30]) await runAgain(wallMs(seconds));
    expect(await texts(page, '#verdict, .trouble')).toEqual([CALM]);
  },
);

test.each(['nodes', 'replicas'] as const)(
  'on %s, a follower shows a hung run as late, and as running',
  async (kind) => {
    const service = (await start(kind)).add({}, hang).add({ name: 'idle', ...YEARLY });
    await service.runTo(71);
    const { page } = await open(service);
    await page.fill('#filter', 'running');
    expect(await texts(page, '#verdict, .status .badge')).toEqual([
      '1 job needs attention',
      'late',
      'running',
    ]);
    expect(await page.innerText('.trouble')).toContain('the previous run has not ended');
    expect((await texts(page, '.when'))[1]).toContain('due 51 s ago');
    await capture(page, `hung-${kind}`);
  },
);

test('each schedule is counted once', async () => {
  const service = await start();
  for (const name of ['a', 'b', 'c']) service.add({ name, ...EVERY_MINUTE });
  service.add({ name: 'failing', ...EVERY_MINUTE, maxAttempts: 1 }, fail);
  service.add({ ...EVERY_MINUTE, retryDelaysMs: [30_000] }, fail);
  await service.runTo(42);
  await service.finish(cancelRun(service.leader.raft, 'report', new Date(wallMs(40))));
  await service.finish(controlSchedule(service.leader.raft, 'failing').pause());
  const { page } = await open(service, service.leader);
  expect(await page.innerText('#counts')).toBe(
    '5 schedules: 1 failed (paused), 1 failed (retry canceled), 3 succeeded.',
  );
  await capture(page, 'counts');
});

test('an error that only the leader knows is not called missing there', async () => {
  const service = (await start()).add({ maxAttempts: 1, history: 'no-errors' }, fail);
  await service.runTo(12);
  const { page } = await open(service, service.leader);
  expect(await page.innerText('.trouble')).toContain('mail server is down');
  expect(await page.innerText('.trouble')).not.toContain('not in the history');
  await capture(page, 'own-error');
  expect(await (await open(service)).page.innerText('.trouble')).toContain('not in the history');
});

test.each(['Go back', 'Stop run'])(
  'the focus returns to a row that left the filter behind its dialog, after "%s"',
  async (name) => {
    const service = (await start()).add({ timeZone: 'Europe/Berlin' }, (_, on) => on.work(4_000));
    await service.runTo(12);
    const { page, live } = await open(service);
    await page.fill('#filter', 'running');
    await page.click('.toggle');
    await page.locator('#schedules').getByRole('button', { name: 'Stop run' }).click();
    await live.advance(5_000);
    await until(page, '#counts', '1 succeeded');
    await page.getByRole('dialog').getByRole('button', { name }).click();
    await page.locator('.toggle:focus').waitFor();
    expect(await page.innerText('.status')).toBe('succeeded');
    if (name === 'Go back') return;
    await until(page, '#result', 'failed');
    expect(await page.innerText('#result')).toContain(
      'no running or waiting run for 2023-11-14 23:13:30 CET, so',
    );
    await capture(page, 'refused');
  },
);
