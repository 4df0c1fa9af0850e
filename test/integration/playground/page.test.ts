import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { Live } from '../../../examples/playground/live.ts';
import { isInFlight, type Picture } from '../../../examples/playground/picture.ts';
import { fromHash, NEW_RUN } from '../../../examples/playground/run.ts';
import { runExample } from '../../support/runs.ts';
import { closeBrowser, openPage, PATIENCE_MS } from '../../support/servers/chromium.ts';

/**
 * These timeouts are generous: they only catch hangs, and leave time to install a browser. No assertion
 * depends on timing.
 */
const PATIENT = { timeout: PATIENCE_MS };
const INSTALLS = { timeout: 600_000 };
const PHONE = { width: 390, height: 844 };

let url = '';

/** Builds the page with the documented command. */
beforeAll(async () => {
  await using run = runExample('playground/build.ts');
  expect(await run.ends(), run.output).toBe(0);
  url = /^open (file:\S+)$/m.exec(run.output)?.[1] ?? '';
}, INSTALLS.timeout);

const pages: Page[] = [];
afterEach(() => Promise.all(pages.splice(0).map((page) => page.close())));
afterAll(closeBrowser);

/** Opens the page and collects its errors. */
async function open(
  hash = '',
  viewport?: typeof PHONE,
  reducedMotion: 'reduce' | 'no-preference' = 'no-preference',
): Promise<{ page: Page; errors: string[] }> {
  const page = await openPage('about:blank', viewport);
  pages.push(page);
  await page.emulateMedia({ reducedMotion });
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text());
  });
  await page.goto(url + hash);
  return { page, errors };
}

/**
 * Waits until playback is paused at the time in the URL, then returns the hash that the page shows to
 * identify the run.
 */
async function fingerprint(page: Page): Promise<string> {
  const shown = async (): Promise<string> =>
    `${await page.locator('#play-text').innerText()} at ${await page.locator('#now').innerText()}`;
  const due = (): number => fromHash(new URL(page.url()).hash)?.until ?? Number.NaN;
  await expect
    .poll(async () => (await shown()) === `Play at ${(due() / 1_000).toFixed(3)} s`, PATIENT)
    .toBe(true);
  const text = await page.locator('#checks').innerText();
  return /[0-9a-f]{8}$/.exec(text)?.[0] ?? text;
}

/** Replays the simulation from the page's URL in Node, and returns the hash that identifies the run. */
async function playedHere(page: Page): Promise<string> {
  const run = fromHash(new URL(page.url()).hash) ?? NEW_RUN;
  const live = new Live(run);
  await live.goTo(run.until ?? 0);
  return live.cluster.fingerprint;
}

describe('the playground in Chromium', INSTALLS, () => {
  test('opens from the file system, elects a leader and shows its lease', async () => {
    const { page, errors } = await open();
    const leader = page.locator('.peer[data-leads="true"]');
    await leader.waitFor();
    expect(await leader.count()).toBe(1);
    expect(await page.locator('#leader').innerText()).toMatch(/^[abc] is the leader in term 1$/);
    expect(await leader.locator('.answer').innerHTML()).toBe('isLeader() true');
    expect(await leader.locator('.arc.lease').count()).toBe(1);
    expect(await page.locator('#checks').innerText()).toMatch(/no split brain/);
    await page.locator('.message').first().waitFor({ state: 'attached' });
    expect(errors).toEqual([]);
  });

  test('opens from a static host', async () => {
    const server = createServer(async (_request, response) => {
      response.setHeader('content-type', 'text/html').end(await readFile(new URL(url)));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const page = await openPage(`http://127.0.0.1:${port}/`);
    await page.locator('.peer[data-leads="true"]').waitFor();
    expect(new URL(page.url()).hash).toMatch(/^(#seed=1&peers=3&until=[\d.]+)?$/);
    await page.close();
    server.close();
  });

  test('replaces a paused leader only after its lease expires', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    await page.locator('#speed').selectOption('1');
    await page.keyboard.press('s');
    const stopped = page.locator('.peer[data-stopped="true"]');
    await stopped.waitFor();
    const next = page.locator('.peer[data-leads="true"][data-stopped="false"]');
    await next.waitFor();
    expect(await stopped.getAttribute('data-leads')).toBe('false');
    expect(await page.locator('#checks').innerText()).toMatch(/^Checked continuously/);
  });

  test('keeps the old leader selected after a failover, until the user presses Esc', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    const first = (await page.locator('#leader').innerText()).charAt(0);
    await page.locator('#speed').selectOption('1');
    await page.keyboard.press('s');
    await page.locator('.peer[data-stopped="true"]').waitFor();
    await page.locator('.peer[data-leads="true"][data-stopped="false"]').waitFor();
    expect(await page.locator('#selected').innerText()).toBe(`Node ${first}`);
    await page.keyboard.press('s');
    await expect.poll(() => page.locator('.peer[data-stopped="true"]').count(), PATIENT).toBe(0);
    await page.keyboard.press('Escape');
    await expect.poll(() => page.locator('#selected').innerText(), PATIENT).toMatch(/^Leader /);
    expect(await page.locator('#selected').innerText()).not.toBe(`Leader ${first}`);
  });

  test('guides the user through a pause, the lease expiry, an election and a resume', async () => {
    const { page } = await open();
    const reads = (text: RegExp) => page.locator('#tour', { hasText: text }).waitFor();
    await reads(/1 of 5: .*Pause node/);
    const first = (await page.locator('#leader').innerText()).charAt(0);
    await page.getByRole('button', { name: 'Pause node', exact: true }).click();
    await reads(new RegExp(`2 of 5: .* ${first}'s lease`));
    await page.locator('#speed').selectOption('0.25');
    await reads(/3 of 5: .*votes/);
    await reads(new RegExp(`4 of 5: [abc] .* [23] of 3 votes.* wake ${first}`));
    await page.getByRole('button', { name: 'Resume node', exact: true }).click();
    await reads(new RegExp(`5 of 5: .* false on ${first}`));
    const peer = page.getByRole('button', { name: new RegExp(`^${first}: .* isLeader\\(\\) false$`) });
    expect(await peer.count()).toBe(1);
  });

  test('shows how many votes a candidate has', async () => {
    const live = new Live(NEW_RUN);
    while (live.picture.peers.every(({ mode }) => mode !== 'candidate')) await live.goTo(live.now + 1);
    const { page } = await open(`#seed=1&until=${live.now}`);
    const candidate = page.locator('.peer[data-mode="candidate"] .mode');
    await expect.poll(() => candidate.allTextContents(), PATIENT).toContain('candidate, 1 of 3 votes');
  });

  test('opens a shared link paused at the saved time', async () => {
    const { page } = await open('#seed=1&actions=900:stop:b,950:cut:a-c&until=60000');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe('60.000 s');
    expect(await page.locator('#play-text').innerText()).toBe('Play');
    const { page: other } = await open('#seed=1&actions=900:stop:b&until=950');
    await expect.poll(() => other.locator('#selected').innerText(), PATIENT).toBe('Node b');
  });

  test('handles shortcuts while the slider has focus, but leaves the arrow keys to the slider', async () => {
    const { page } = await open('#seed=1&until=900');
    await fingerprint(page);
    await page.locator('#time').click();
    await page.keyboard.press('2');
    await expect.poll(() => page.locator('#selected').innerText(), PATIENT).toBe('Node b');
    await page.keyboard.press('s');
    await page.locator('.peer[data-stopped="true"]').waitFor();
    const now = Number.parseFloat(await page.locator('#now').innerText());
    await page.keyboard.press('ArrowLeft');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe(`${(now - 0.0001).toFixed(3)} s`);
  });

  test('has buttons with accessible names, and stays legible in forced-colors mode', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    for (const name of ['Kill', 'Pause node', 'New seed', 'Copy'])
      expect(await page.getByRole('button', { name, exact: true }).count(), name).toBe(1);
    await page.emulateMedia({ forcedColors: 'active' });
    const colour = (selector: string, pseudo = ''): Promise<unknown> =>
      page.evaluate(`getComputedStyle(document.querySelector('${selector}'), '${pseudo}').backgroundColor`);
    expect(await colour('#to-live')).not.toBe(await colour('#to-scenarios'));
    expect(await colour('[data-kind="vote"]', '::before')).not.toBe(
      await colour('[data-kind="no"]', '::before'),
    );
  });

  test('reproduces a run exactly from its link, in another tab and in Node', async () => {
    const { page } = await open('#seed=5&peers=5&until=600');
    await page.locator('#speed').selectOption('1');
    await fingerprint(page);
    await page.locator('.peer').first().click();
    await page.getByRole('button', { name: 'Kill' }).click();
    await page.locator('.peer[data-mode="down"]').waitFor();
    await page.keyboard.press('2');
    for (const key of ['c', 'd', 'x']) await page.keyboard.press(key);
    await page.keyboard.press(' ');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).not.toBe('0.600 s');
    await page.keyboard.press(' ');
    const here = await fingerprint(page);
    const { page: other, errors } = await open(new URL(page.url()).hash);
    await other.locator('#speed').selectOption('1');
    expect(await fingerprint(other)).toBe(here);
    expect(await other.locator('#now').innerText()).toBe(await page.locator('#now').innerText());
    expect(await playedHere(page)).toBe(here);
    expect(fromHash(new URL(page.url()).hash)?.actions.map(({ verb }) => verb)).toEqual([
      'kill',
      'cut',
      'slow',
      'lossy',
    ]);
    expect(errors).toEqual([]);
  });

  test('responds to every documented keyboard shortcut', async () => {
    const { page } = await open('#seed=1&until=900');
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await fingerprint(page);
    const actions = () =>
      fromHash(new URL(page.url()).hash)?.actions.map(({ verb, target }) => `${verb} ${target}`);
    const text = (selector: string) => () => page.locator(selector).innerText();
    const press = async (keys: string) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const leader = (await text('#leader')()).charAt(0);
    await press('r');
    await expect.poll(actions, PATIENT).toEqual([`resign ${leader}`]);
    await press('1k2sc3dx');
    await expect
      .poll(actions, PATIENT)
      .toEqual([`resign ${leader}`, 'kill a', 'stop b', 'cut b', 'slow c', 'lossy c']);
    await press('1');
    await expect.poll(text('#selected'), PATIENT).toBe('Node a');
    await page.keyboard.press('Escape');
    await expect.poll(text('#selected'), PATIENT).toMatch(/^Leader |^No leader/);
    const speed = page.locator('#speed');
    const before = await speed.inputValue();
    await press('+');
    expect(Number(await speed.inputValue())).toBeGreaterThan(Number(before));
    await press('-');
    expect(await speed.inputValue()).toBe(before);
    await page.keyboard.press('ArrowLeft');
    await expect.poll(text('#now'), PATIENT).not.toBe('0.900 s');
    await press('l');
    await expect.poll(() => page.evaluate('navigator.clipboard.readText()'), PATIENT).toBe(page.url());
    await page.keyboard.press('Home');
    await expect.poll(text('#now'), PATIENT).toBe('0.000 s');
    await press('n');
    await expect.poll(() => page.locator('#seed').inputValue(), PATIENT).not.toBe('1');
  });

  test('replays the run when the slider is dragged back', async () => {
    const { page } = await open('#seed=2&until=900');
    await page.locator('#speed').selectOption('1');
    const first = await fingerprint(page);
    await page.locator('#time').fill('300');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe('0.300 s');
    expect(await fingerprint(page)).not.toBe(first);
    await page.locator('#time').fill('900');
    await expect.poll(() => fingerprint(page), PATIENT).toBe(first);
  });

  test('lets the user drop an in-flight message while playback is paused', async () => {
    const live = new Live({ ...NEW_RUN, seed: 2 });
    await live.goTo(700);
    const isQuiet = ({ messages, now }: Picture) => !messages.some((message) => isInFlight(message, now));
    while (isQuiet(live.picture)) await live.goTo(live.now + 1);
    const { page } = await open(`#seed=2&until=${live.now}`);
    await page.locator('#speed').selectOption('1');
    await fingerprint(page);
    const message = page.locator('#others button', { hasText: '→' }).first();
    await message.click();
    await page.keyboard.press('x');
    await expect.poll(() => page.locator('#facts').innerText(), PATIENT).toBe('Dropped.');
    await expect.poll(async () => (await playedHere(page)) === (await fingerprint(page)), PATIENT).toBe(true);
    expect(fromHash(new URL(page.url()).hash)?.actions).toMatchObject([{ verb: 'drop' }]);
  });

  test('starts paused with prefers-reduced-motion', async () => {
    const { page } = await open('#seed=1', undefined, 'reduce');
    await page.locator('.peer[data-leads="true"]').waitFor();
    const now = await page.locator('#now').innerText();
    await page.keyboard.press('ArrowRight');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).not.toBe(now);
    expect(await page.locator('#play-text').innerText()).toBe('Play');
  });

  test('reports an invalid link', async () => {
    const { page } = await open('#seed=1&actions=never');
    expect(await page.locator('#notice').innerText()).toMatch(/link is invalid/);
    await page.locator('.peer[data-leads="true"]').waitFor();
  });

  test('steps through a built-in scenario and an uploaded scenario', async () => {
    const { page, errors } = await open();
    await page.getByRole('button', { name: 'Scenarios' }).click();
    await page.locator('#scenario').selectOption('election-of-three');
    await page.keyboard.press('ArrowRight');
    await page.locator('#script .mark').first().waitFor();
    expect(await page.locator('#script .mark').first().innerText()).toBe('✓ as expected');
    const buffer = Buffer.from('# Mine.\npeers a b\nelect\n');
    await page.locator('#scenario-file').setInputFiles({ name: 'mine.txt', mimeType: 'text/plain', buffer });
    await expect.poll(() => page.locator('.peer').count(), PATIENT).toBe(2);
    await page.keyboard.press('ArrowRight');
    await page.locator('.peer[data-leads="true"]').waitFor();
    expect(await page.locator('#script .note').innerText()).toBe('Mine.');
    expect(errors).toEqual([]);
  });

  test.each([3, 7])(
    'fits a phone screen with %i nodes, in both the cluster view and the scenario view',
    async (peers) => {
      const { page } = await open(`#seed=1&peers=${peers}`, PHONE);
      await page.locator('.peer[data-leads="true"]').waitFor();
      const width = (): Promise<unknown> => page.evaluate('document.documentElement.scrollWidth');
      expect(await width()).toBe(PHONE.width);
      await page.getByRole('button', { name: 'Scenarios' }).click();
      await page.locator('.peer').first().waitFor();
      expect(await width()).toBe(PHONE.width);
      const [card, field] = await Promise.all(
        ['.scenarios', '#scenario-file'].map((each) => page.locator(each).boundingBox()),
      );
      if (!card || !field) throw new Error('the scenario card or file input is not visible');
      expect(field.x + field.width).toBeLessThan(card.x + card.width);
    },
  );
});
