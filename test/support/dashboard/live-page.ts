import type { RequestListener } from 'node:http';
import type { Page } from 'playwright-core';
import { type Dashboard, dashboard } from 'raftbeat/dashboard';
import { onTestFinished } from 'vitest';
import type { Service } from '../schedules/service.ts';
import { openPage } from '../servers/chromium.ts';

export const texts = (page: Page, selector: string) => page.locator(selector).allInnerTexts();

export const until = (page: Page, selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor();

/** Opens a page whose clock the test can skip, for the duration of the test. */
export async function visit(url: string): Promise<Page> {
  const page = await openPage('about:blank');
  onTestFinished(() => page.context().close());
  await page.clock.install();
  await page.goto(url);
  await page.locator('#data').waitFor();
  return page;
}

/** Chooses an action in the list of schedules, and confirms it. */
export async function act(page: Page, name: string): Promise<void> {
  await page.locator('#schedules').getByRole('button', { name }).first().click();
  await page.getByRole('dialog').getByRole('button', { name }).click();
}

/** Saves a screenshot, if `SCREENSHOTS` names a directory. */
export async function capture(page: Page, name: string): Promise<void> {
  const { SCREENSHOTS } = process.env;
  if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name}.png` });
}

/** Serves a dashboard of a service on virtual time. Time passes only while a request waits, and in `advance`. */
export class LiveDashboard {
  readonly #service: Service;
  readonly #jobs: Dashboard;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(service: Service, raft: Parameters<typeof dashboard>[0], mayControl = true) {
    this.#service = service;
    this.#jobs = dashboard(raft, {
      authorize: (_, access) => mayControl || access === 'view',
      controls: true,
    });
  }

  readonly listener: RequestListener = (request, response) =>
    void this.#inTurn(() => this.#service.finish(Promise.resolve(this.#jobs(request, response))));

  advance(ms: number): Promise<unknown> {
    return this.#inTurn(() => this.#service.world.advance(ms));
  }

  #inTurn(step: () => Promise<unknown>): Promise<unknown> {
    this.#queue = this.#queue.then(step);
    return this.#queue;
  }
}
