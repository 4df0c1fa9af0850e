import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { inflateSync } from 'node:zlib';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';

const ROOT = new URL('../../../', import.meta.url);
const SITE = new URL('.docs/', ROOT);
const PHONE = { width: 390, height: 844 };
const LAPTOP = { width: 1_300, height: 900 };

beforeAll(() => promisify(execFile)('npm', ['run', 'docs'], { cwd: ROOT }), 600_000);
afterAll(closeBrowser);

/** The pages of source files share one layout, so one of them stands for all. */
function manualPages(): readonly string[] {
  const all = readdirSync(new URL('documents/', SITE));
  return [...all.filter((name) => !/^Examples\..+\.html$/.test(name)), 'Examples.express.ts.html'];
}

async function search(page: Page, query: string): Promise<Locator> {
  await page.locator('#tsd-search-trigger').click();
  await page.locator('#tsd-search-input').fill(query);
  const results = page.locator('#tsd-search-results a');
  await results.first().waitFor();
  return results;
}

test('the home page links to the quick start, a working playground, the manual and the API', async () => {
  const home = new URL('index.html', SITE).href;
  const page = await openPage(home);
  for (const [name, shown] of [
    ['Start', 'pre:has-text("whileLeader")'],
    ['Playground', '.peer[data-leads="true"]'],
    ['Manual', 'td a:text-is("Getting started")'],
    ['API', 'a:text-is("RaftNode")'],
  ] as const) {
    await page.goto(home);
    await page.locator('.col-content').getByRole('link', { name, exact: true }).click();
    await expect.poll(() => page.locator(shown).first().isVisible(), { message: name }).toBe(true);
  }
});

test('the home page shows a program and the setups', async () => {
  const content = (await openPage(new URL('index.html', SITE).href)).locator('.col-content');
  expect(await content.locator('pre').first().textContent()).toContain('whileLeader');
  expect(await content.locator('table').first().textContent()).toContain('Kubernetes');
});

test.each([
  ['Introduction', 'changelog', 'h2:has-text("1.0.0")'],
  ['Examples', 'express.ts', 'pre span:text-is("whileLeader")'],
  ['Examples', 'Kubernetes Deployment', 'pre span:text-is("apiVersion")'],
])('on the page "%s", the link "%s" opens a formatted page', async (from, name, shown) => {
  const page = await openPage(new URL(`documents/${from}.html`, SITE).href);
  await page.locator('.col-content').getByRole('link', { name, exact: true }).click();
  await expect.poll(() => page.locator(shown).first().isVisible()).toBe(true);
});

test('only images and the playground are served as raw files', () => {
  const files = readdirSync(new URL('media/', SITE));
  expect(files.filter((name) => !/\.(svg|png)$/.test(name))).toEqual(['playground.html']);
});

test('no page turns a file name such as protocol.md into a link to a host', () => {
  const links = readdirSync(SITE, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.html'))
    .flatMap((path) =>
      [...readFileSync(new URL(path, SITE), 'utf8').matchAll(/href="http:\/\/([^"]+)"[^>]*>\1</g)].map(
        ([, name]) => `${path}: ${name}`,
      ),
    );
  expect(links).toEqual([]);
});

test('on a laptop, code blocks hold 90 columns and never scroll sideways', async () => {
  const page = await openPage(new URL('index.html', SITE).href, LAPTOP);
  const blocks = page.locator('pre > code');
  const heightWith = (text: string): Promise<number> =>
    blocks.first().evaluate((code, textContent) => Object.assign(code, { textContent }).clientHeight, text);
  expect(await heightWith('x'.repeat(90))).toBe(await heightWith('x'));
  for (const name of manualPages()) {
    await page.goto(new URL(`documents/${name}`, SITE).href);
    const scrolling = await blocks.evaluateAll(
      (all) => all.filter((code) => code.scrollWidth > code.clientWidth).length,
    );
    expect(scrolling, name).toBe(0);
  }
});

test.each([
  ['quorum', 'Guarantees.Quorum'],
  ['split brain', 'Guarantees'],
  ['failover', 'PostgreSQL.Failover'],
  ['graceful shutdown', 'Graceful shutdown'],
  ['heartbeat', 'Choosing a timeout'],
  ['idempotent', 'Jobs'],
  ['autoscaling', 'Replicas and autoscaling'],
  ['cron', 'Writing cron schedules'],
  ['secret rotation', 'Security'],
  ['RaftNode', 'raftbeat.RaftNode'],
])('searching for "%s" lists "%s" among the first three results', async (query, title) => {
  const page = await openPage(new URL('index.html', SITE).href);
  const results = await search(page, query);
  const titles = (await results.allTextContents()).map((text) => text.trim());
  expect(titles.slice(0, 3)).toContain(title);
  await results.nth(titles.indexOf(title)).click();
  await page.locator('.col-content', { hasText: query }).waitFor();
});

test('searching for a subheading leads to its section', async () => {
  const page = await openPage(new URL('documents/Jobs.html', SITE).href);
  const text = await page.locator('.tsd-typography h3').last().innerText();
  await page.goto(new URL('index.html', SITE).href);
  await (await search(page, text)).first().click();
  expect(await page.locator('h3:target').innerText()).toBe(text);
});

test('the search index links to every heading of the manual', () => {
  const read = (path: string): string => readFileSync(new URL(path, SITE), 'utf8');
  const [, compressed = ''] = read('assets/search.js').split('"');
  const indexed = inflateSync(Buffer.from(compressed, 'base64'))
    .toString()
    .match(/documents\/[^"]+#[^"]+/g);
  const headings = manualPages()
    .filter((name) => !name.startsWith('Changelog.'))
    .map((name) => `documents/${name}`)
    .flatMap((path) => [...read(path).matchAll(/<h[2-6] id="(.+?)"/g)].map(([, id]) => `${path}#${id}`));
  expect(indexed?.sort()).toEqual(headings.sort());
});

test('on a phone, the pages of the manual and their tables fit the screen', async () => {
  const page = await openPage('about:blank', PHONE);
  let tables = 0;
  for (const path of ['index.html', ...manualPages().map((name) => `documents/${name}`)]) {
    await page.goto(new URL(path, SITE).href);
    expect(await page.evaluate('document.documentElement.scrollWidth'), path).toBe(PHONE.width);
    const overflows = await page
      .locator('.table')
      .evaluateAll((all) => all.map((table) => table.scrollWidth - table.clientWidth));
    expect(Math.max(0, ...overflows), path).toBe(0);
    tables += overflows.length;
  }
  expect(tables).toBeGreaterThan(20);
});

test("on a phone, each cell of a table shows its column's heading", async () => {
  const table = (await openPage(new URL('index.html', SITE).href, PHONE)).locator('table').first();
  const labels = await table
    .locator('tr:last-child td')
    .evaluateAll((all) =>
      all.map((cell) => cell.ownerDocument.defaultView.getComputedStyle(cell, '::before').content),
    );
  expect(labels.length).toBeGreaterThan(1);
  expect(labels).toEqual((await table.locator('th').allTextContents()).map((text) => `"${text}"`));
});
