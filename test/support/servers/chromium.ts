import { type Browser, chromium, type Page } from 'playwright-core';
import { TestRunner } from 'vitest';
import { isInstalled } from '../debian.ts';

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
 * Launches Chromium with a fresh profile, unless it is running. That can block this process for seconds. If
 * Chromium cannot be installed, the test is skipped locally and fails in CI.
 */
export async function startBrowser(): Promise<Browser> {
  browser ??= launch();
  const started = await browser;
  if (started === null) {
    TestRunner.getCurrentTest()?.context.skip('there is no Chromium');
    throw new Error('there is no Chromium');
  }
  return started;
}

export async function openPage(url: string, viewport = { width: 1280, height: 800 }): Promise<Page> {
  const page = await (await startBrowser()).newPage({ viewport });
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
