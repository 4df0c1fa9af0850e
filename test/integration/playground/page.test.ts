import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { Live } from '../../../examples/playground/live.js';
import { isUnderWay, type Picture } from '../../../examples/playground/picture.js';
import { fromHash, NEW_RUN } from '../../../examples/playground/run.js';
import { runExample } from '../../support/runs.js';
import { closeBrowser, openPage, PATIENCE_MS } from '../browser/chromium.js';

/** Only so that a test fails at all, and a browser can be installed: nothing here depends on how long anything takes. */
const PATIENT = { timeout: PATIENCE_MS };
const INSTALLS = { timeout: 600_000 };
const PHONE = { width: 390, height: 844 };

let url = '';

/** As a stranger would. */
beforeAll(async () => {
  await using run = runExample('playground/build.ts');
  expect(await run.ends(), run.output).toBe(0);
  url = /^open (file:\S+)$/m.exec(run.output)?.[1] ?? '';
}, INSTALLS.timeout);

const pages: Page[] = [];
afterEach(() => Promise.all(pages.splice(0).map((page) => page.close())));
afterAll(closeBrowser);

/** The page, with what it complained about. */
async function open(
  hash = '',
  viewport?: typeof PHONE,
  reducedMotion: 'reduce' | 'no-preference' = 'no-preference',
): Promise<{ page: Page; complaints: string[] }> {
  const page = await openPage('about:blank', viewport);
  pages.push(page);
  await page.emulateMedia({ reducedMotion });
  const complaints: string[] = [];
  page.on('pageerror', (error) => complaints.push(String(error)));
  page.on('console', (message) => {
    if (message.type() === 'error') complaints.push(message.text());
  });
  await page.goto(url + hash);
  return { page, complaints };
}

/** Eight digits over all that happened, once it stands still at the moment that its address names. */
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

/** The run of the address of the page, played here. */
async function playedHere(page: Page): Promise<string> {
  const run = fromHash(new URL(page.url()).hash) ?? NEW_RUN;
  const live = new Live(run);
  await live.goTo(run.until ?? 0);
  return live.cluster.fingerprint;
}

describe('the playground in Chromium', INSTALLS, () => {
  test('opens from the file system, elects, and shows one leader with its lease', async () => {
    const { page, complaints } = await open();
    const leader = page.locator('.peer[data-leads="true"]');
    await leader.waitFor();
    expect(await leader.count()).toBe(1);
    expect(await page.locator('#leader').innerText()).toMatch(/^[abc] leads term 1$/);
    expect(await leader.locator('.answer').innerHTML()).toBe('isLeader() true');
    expect(await leader.locator('.arc.lease').count()).toBe(1);
    expect(await page.locator('#checks').innerText()).toMatch(/two peers never lead at once/);
    await page.locator('.message').first().waitFor({ state: 'attached' });
    expect(complaints).toEqual([]);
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

  test('a stopped leader keeps its lease until it runs out, and only then another leads', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    await page.locator('#speed').selectOption('1');
    await page.keyboard.press('s');
    const stopped = page.locator('.peer[data-stopped="true"]');
    await stopped.waitFor();
    const next = page.locator('.peer[data-leads="true"][data-stopped="false"]');
    await next.waitFor();
    expect(await stopped.getAttribute('data-leads')).toBe('false');
    expect(await page.locator('#checks').innerText()).toMatch(/^Checked all the time/);
  });

  test('what is treated stays selected until Esc, though another peer leads: S stops the leader, and wakes it', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    const first = (await page.locator('#leader').innerText()).charAt(0);
    await page.locator('#speed').selectOption('1');
    await page.keyboard.press('s');
    await page.locator('.peer[data-stopped="true"]').waitFor();
    await page.locator('.peer[data-leads="true"][data-stopped="false"]').waitFor();
    expect(await page.locator('#selected').innerText()).toBe(`Peer ${first}`);
    await page.keyboard.press('s');
    await expect.poll(() => page.locator('.peer[data-stopped="true"]').count(), PATIENT).toBe(0);
    await page.keyboard.press('Escape');
    await expect.poll(() => page.locator('#selected').innerText(), PATIENT).toMatch(/^The leader, /);
    expect(await page.locator('#selected').innerText()).not.toBe(`The leader, ${first}`);
  });

  test('the tour leads from a stopped leader over the end of its lease and the votes to its awakening', async () => {
    const { page } = await open();
    const reads = (text: RegExp) => page.locator('#tour', { hasText: text }).waitFor();
    await reads(/1 of 5: Stop the leader/);
    const first = (await page.locator('#leader').innerText()).charAt(0);
    await page.getByRole('button', { name: 'Stop', exact: true }).click();
    await reads(new RegExp(`2 of 5: Watch the lease of ${first} end`));
    await page.locator('#speed').selectOption('0.25');
    await reads(/3 of 5: See who asks for votes/);
    await reads(new RegExp(`4 of 5: [abc] leads, by [23] of 3 votes. Wake ${first}`));
    await page.getByRole('button', { name: 'Continue', exact: true }).click();
    await reads(new RegExp(`5 of 5: Read isLeader\\(\\) false at ${first}`));
    const peer = page.getByRole('button', { name: new RegExp(`^${first}: .* isLeader\\(\\) false$`) });
    expect(await peer.count()).toBe(1);
  });

  test('shows how many votes a candidate has', async () => {
    const live = new Live(NEW_RUN);
    while (live.picture.peers.every(({ mode }) => mode !== 'candidate')) await live.goTo(live.now + 1);
    const { page } = await open(`#seed=1&until=${live.now}`);
    await page.locator('.mode', { hasText: /^candidate, 1 of 3 votes$/ }).waitFor();
  });

  test('a link opens at its moment, and stands still, with the peer selected that was treated last', async () => {
    const { page } = await open('#seed=1&actions=900:stop:b,950:cut:a-c&until=60000');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe('60.000 s');
    expect(await page.locator('#play-text').innerText()).toBe('Play');
    const { page: other } = await open('#seed=1&actions=900:stop:b&until=950');
    await expect.poll(() => other.locator('#selected').innerText(), PATIENT).toBe('Peer b');
  });

  test('keys work after the time was dragged, except for those that move the slider', async () => {
    const { page } = await open('#seed=1&until=900');
    await fingerprint(page);
    await page.locator('#time').click();
    await page.keyboard.press('2');
    await expect.poll(() => page.locator('#selected').innerText(), PATIENT).toBe('Peer b');
    await page.keyboard.press('s');
    await page.locator('.peer[data-stopped="true"]').waitFor();
    const now = Number.parseFloat(await page.locator('#now').innerText());
    await page.keyboard.press('ArrowLeft');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe(`${(now - 0.0001).toFixed(3)} s`);
  });

  test('names its buttons by what they do, and shows in forced colours which one is pressed, and what a colour means', async () => {
    const { page } = await open();
    await page.locator('.peer[data-leads="true"]').waitFor();
    for (const name of ['Kill', 'Stop', 'New seed', 'Copy'])
      expect(await page.getByRole('button', { name, exact: true }).count(), name).toBe(1);
    await page.emulateMedia({ forcedColors: 'active' });
    const colour = (selector: string, pseudo = ''): Promise<unknown> =>
      page.evaluate(`getComputedStyle(document.querySelector('${selector}'), '${pseudo}').backgroundColor`);
    expect(await colour('#to-live')).not.toBe(await colour('#to-scenarios'));
    expect(await colour('[data-kind="vote"]', '::before')).not.toBe(
      await colour('[data-kind="no"]', '::before'),
    );
  });

  test('a link repeats a run: in another page, and in Node, event for event', async () => {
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
    const { page: other, complaints } = await open(new URL(page.url()).hash);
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
    expect(complaints).toEqual([]);
  });

  test('each key does what the page says of it', async () => {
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
    await expect.poll(text('#selected'), PATIENT).toBe('Peer a');
    await page.keyboard.press('Escape');
    await expect.poll(text('#selected'), PATIENT).toMatch(/^The leader|^Nobody leads/);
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

  test('time can be dragged back: the run is played anew', async () => {
    const { page } = await open('#seed=2&until=900');
    await page.locator('#speed').selectOption('1');
    const first = await fingerprint(page);
    await page.locator('#time').fill('300');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).toBe('0.300 s');
    expect(await fingerprint(page)).not.toBe(first);
    await page.locator('#time').fill('900');
    await expect.poll(() => fingerprint(page), PATIENT).toBe(first);
  });

  test('a message under way can be dropped, when time stands still', async () => {
    const live = new Live({ ...NEW_RUN, seed: 2 });
    await live.goTo(700);
    const isQuiet = ({ messages, now }: Picture) => !messages.some((message) => isUnderWay(message, now));
    while (isQuiet(live.picture)) await live.goTo(live.now + 1);
    const { page } = await open(`#seed=2&until=${live.now}`);
    await page.locator('#speed').selectOption('1');
    await fingerprint(page);
    const message = page.locator('#others button', { hasText: '→' }).first();
    await message.click();
    await page.keyboard.press('x');
    await expect.poll(() => page.locator('#facts').innerText(), PATIENT).toBe('It is lost.');
    await expect.poll(async () => (await playedHere(page)) === (await fingerprint(page)), PATIENT).toBe(true);
    expect(fromHash(new URL(page.url()).hash)?.actions).toMatchObject([{ verb: 'drop' }]);
  });

  test('stands still at first for people who prefer less motion', async () => {
    const { page } = await open('#seed=1', undefined, 'reduce');
    await page.locator('.peer[data-leads="true"]').waitFor();
    const now = await page.locator('#now').innerText();
    await page.keyboard.press('ArrowRight');
    await expect.poll(() => page.locator('#now').innerText(), PATIENT).not.toBe(now);
    expect(await page.locator('#play-text').innerText()).toBe('Play');
  });

  test('says when a link is damaged', async () => {
    const { page } = await open('#seed=1&actions=never');
    expect(await page.locator('#notice').innerText()).toMatch(/^This link is damaged/);
    await page.locator('.peer[data-leads="true"]').waitFor();
  });

  test('steps through a scenario of the tests, and one from a file', async () => {
    const { page, complaints } = await open();
    await page.getByRole('button', { name: 'Scenarios' }).click();
    await page.locator('#scenario').selectOption('election-of-three');
    await page.keyboard.press('ArrowRight');
    await page.locator('#script .mark').first().waitFor();
    expect(await page.locator('#script .mark').first().innerText()).toBe('✓ as written');
    const buffer = Buffer.from('# Mine.\npeers a b\nelect\n');
    await page.locator('#scenario-file').setInputFiles({ name: 'mine.txt', mimeType: 'text/plain', buffer });
    await expect.poll(() => page.locator('.peer').count(), PATIENT).toBe(2);
    await page.keyboard.press('ArrowRight');
    await page.locator('.peer[data-leads="true"]').waitFor();
    expect(await page.locator('#script .note').innerText()).toBe('Mine.');
    expect(complaints).toEqual([]);
  });

  test.each([3, 7])('fits a phone with %i peers, in both views', async (peers) => {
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
    if (!card || !field) throw new Error('something is not to be seen');
    expect(field.x + field.width).toBeLessThan(card.x + card.width);
  });
});
