// The dashboard of three replica processes on PostgreSQL, behind a round-robin proxy.
import type { JobsReport } from 'raftbeat/dashboard';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { TOKEN } from '../../support/dashboard/mounted.ts';
import { listen, startProxy } from '../../support/dashboard/proxy.ts';
import { freeAddress } from '../../support/ports.ts';
import { Run } from '../../support/runs.ts';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';

const ERROR = 'the <b>mail</b> server is down';
const bearer = { authorization: `Bearer ${TOKEN}` };

afterAll(closeBrowser);

async function startReplica(env: NodeJS.ProcessEnv) {
  const origin = `http://${await freeAddress()}`;
  const args = ['test/integration/browser/replica.ts'];
  const run = new Run(args, { ...env, PORT: new URL(origin).port, RAFTBEAT_UI_TOKEN: TOKEN });
  onTestFinished(() => run[Symbol.asyncDispose]());
  await run.says(/listening/);
  // Until its first read, a replica reports that the state cannot be read, and the page would show that.
  await expect.poll(async () => (await statusAt(`${origin}/jobs`)).unreadable).toBeUndefined();
  return { origin, run };
}

async function statusAt(url: string) {
  const response = await fetch(`${url}?json&schedule=report`, { headers: bearer });
  return ((await response.json()) as JobsReport).schedules[0]!;
}

test.runIf(await hasPostgres())(
  'an operator finds out why a run failed on a replaced replica, and runs it again',
  async () => {
    const page = await openPage('about:blank');
    const postgres = await startPostgres();
    onTestFinished(() => postgres.end());
    // The next regular run is half a day away, so it cannot clear the fault.
    const scheduledAt = new Date(Date.now() - 12 * 3_600_000);
    scheduledAt.setUTCMinutes(0, 0, 0);
    const iso = scheduledAt.toISOString();
    const env = { DATABASE_URL: postgres.url, CRON: `0 ${scheduledAt.getUTCHours()} * * *` };
    const a = await startReplica({ ...env, LABEL: 'a', FAILS: 'yes' });
    await a.run.says(/a is now the leader/);
    const headers = { ...bearer, 'x-raftbeat': '1' };
    await fetch(`${a.origin}/jobs?action=runNow&schedule=report&scheduledAt=${iso}`, {
      method: 'POST',
      headers,
    });
    const [b, c] = await Promise.all([
      startReplica({ ...env, LABEL: 'b' }),
      startReplica({ ...env, LABEL: 'c' }),
    ]);
    await a.run.says(/gave up on the run/);

    const origins = [a.origin, b.origin, c.origin];
    // Followers learn of the last attempt at their next poll.
    for (const origin of origins)
      await expect.poll(async () => (await statusAt(`${origin}/jobs`)).attempts[2]?.result).toBe('failed');
    const base = await startProxy(origins);
    const url = `${base}/jobs`;
    await page.goto(url);
    await page.getByLabel('Access token').fill(TOKEN);
    await page.keyboard.press('Enter');
    await page.locator('#leader', { hasText: /^a$/ }).waitFor();

    a.run.signal('SIGTERM');
    await a.run.ends();
    const d = await startReplica({ ...env, LABEL: 'd' });
    origins[0] = d.origin;
    await page.locator('#leader', { hasText: /^[bcd]$/ }).waitFor();

    // The JSON, the command line and the page all show the instance, the durations and the error.
    const { attempts } = await statusAt(`${b.origin}/jobs`);
    const failure = {
      instance: 'a',
      result: 'failed',
      scheduledAtMs: scheduledAt.getTime(),
      error: expect.stringContaining(ERROR),
    };
    expect(attempts).toMatchObject([1, 2, 3].map((attempt) => ({ ...failure, attempt })));
    for (const { startedAtMs, finishedAtMs } of attempts)
      expect(finishedAtMs! - startedAtMs).toBeGreaterThan(150);
    const cli = new Run(['dist/cli/main.js', 'schedules', `${b.origin}/jobs`, 'report'], {
      RAFTBEAT_UI_TOKEN: TOKEN,
    });
    expect(await cli.ends(), cli.output).toBe(0);
    expect(
      cli.lines.filter((line) => /failed/.test(line) && / a\b/.test(line) && /\d ?m?s\b/.test(line)),
      cli.output,
    ).toHaveLength(3);
    expect(cli.stdout).toContain(ERROR);
    expect(await page.locator('#verdict').innerText()).toBe('1 job needs attention');
    expect(await page.locator('.trouble').innerText()).toMatch(
      /server is down\s+Run for .* UTC: attempt 3 failed on a after \d/,
    );
    await page.locator('.toggle').click();
    expect(await page.locator('.details tbody').allInnerTexts()).toEqual(
      Array(3).fill(expect.stringMatching(/\t[\d.]+ m?s\ta\tfailed\t.*\nthe <b>mail<\/b> server is down/)),
    );
    expect(await page.locator('a').count()).toBe(0);

    // Permissive CORS lets these requests through to the handler, which refuses them.
    const statusOf = (path: string, sent: Record<string, string>) =>
      page.evaluate(async ([target, headers]) => (await fetch(target, { method: 'POST', headers })).status, [
        `${base}${path}?action=pause&schedule=report`,
        sent,
      ] as const);
    expect(await statusOf('/jobs', { 'x-raftbeat': '1' })).toBe(401);
    expect(await statusOf('/jobs', bearer)).toBe(403);
    expect(await statusOf('/read-only', headers)).toBe(403);
    await page.goto(await listen((_, response) => response.end('another origin')));
    expect(await statusOf('/jobs', headers)).toBe(403);

    // The tab still has the token, also with a trailing slash.
    await page.goto(`${url}/`);
    await page.locator('.trouble').getByRole('button', { name: 'Run again' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Run again' }).click();
    await page.locator('#result', { hasText: /^Requested the run of “report” for / }).waitFor();
    await page.locator('#verdict', { hasText: 'No problems seen by this instance' }).waitFor();
    expect([b, c, d].flatMap(({ run }) => run.output.match(/sent the report.*/g) ?? [])).toEqual([
      `sent the report for ${iso}`,
    ]);
    for (const origin of origins) {
      await expect.poll(async () => (await statusAt(`${origin}/jobs`)).lastRun?.result).toBe('succeeded');
      const { fault, pausedAtMs } = await statusAt(`${origin}/jobs`);
      expect({ fault, pausedAtMs }).toEqual({ fault: null, pausedAtMs: undefined });
    }
  },
);
