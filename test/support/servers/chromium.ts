import { type Browser, chromium, type Page } from 'playwright-core';
import { TestRunner } from 'vitest';
import { isInstalled } from '../debian.js';

/** Disables Chromium's background networking, which causes delays on an offline machine. */
const FLAGS = [
  ...['--headless', '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run'],
  ...['--disable-background-networking', '--disable-component-update', '--disable-sync'],
];

/**
 * The timeout of browser operations. It is long enough that only a hang reaches it, even on a slow machine.
 */
export const PATIENCE_MS = 120_000;

/**
 * The shared browser, or null before its launch. The promise resolves with null if Chromium is unavailable.
 */
let browser: Promise<Browser | null> | null = null;

/**
 * Opens a page in Chromium, which starts with a fresh profile. If Chromium cannot be installed, the
 * test is skipped locally and fails in CI.
 */
export async function openPage(url: string, viewport = { width: 1280, height: 800 }): Promise<Page> {
  browser ??= launch();
  const started = await browser;
  if (started === null) {
    TestRunner.getCurrentTest()?.context.skip('there is no Chromium');
    throw new Error('there is no Chromium');
  }
  const page = await started.newPage({ viewport });
  page.setDefaultTimeout(PATIENCE_MS);
  await page.goto(url);
  return page;
}

export async function closeBrowser(): Promise<void> {
  const started = browser;
  browser = null;
  await (await started)?.close();
}

async function launch(): Promise<Browser | null> {
  if (!(await isInstalled('chromium'))) return null;
  return chromium.launch({ executablePath: '/usr/bin/chromium', args: FLAGS });
}
