import type { JobsReport } from 'raftbeat/dashboard';
import { expect } from 'vitest';
import { startProxy } from './proxy.ts';

export const TOKEN = 'the-token-of-a-test-dashboard';

/**
 * Checks, through a proxy, the dashboard that the instances of a service mount at `/jobs`. It must have
 * `TOKEN`, controls, and a schedule named `report`.
 */
export async function expectWorkingDashboard(origins: readonly string[]): Promise<void> {
  const url = `${await startProxy(origins)}/jobs`;
  const bearer = { authorization: `Bearer ${TOKEN}` };
  const allowed = { ...bearer, 'x-raftbeat': '1', 'sec-fetch-site': 'same-origin' };
  const act = async (action: string, headers: Record<string, string>) =>
    (await fetch(`${url}?action=${action}&schedule=report`, { method: 'POST', headers })).status;
  const expectOnEveryInstance = (isPaused: boolean) =>
    expect
      .poll(async () => {
        const paused = new Map<string, boolean>();
        for (const _ of origins) {
          const response = await fetch(`${url}?json&schedule=report`, { headers: bearer });
          const { instance, leader, schedules } = (await response.json()) as JobsReport;
          if (leader) paused.set(instance, schedules[0]?.pausedAtMs !== undefined);
        }
        return [...paused.values()];
      })
      .toEqual(origins.map(() => isPaused));

  await expectOnEveryInstance(false);
  const page = await fetch(url);
  expect(page.headers.get('content-security-policy')).toContain("script-src 'sha256-");
  expect(await page.text()).toContain('<title>raftbeat</title>');
  expect((await fetch(`${url}?json`)).status).toBe(401);

  expect(await act('pause', allowed)).toBe(200);
  await expectOnEveryInstance(true);
  expect(await act('resume', { 'x-raftbeat': '1' })).toBe(401);
  expect(await act('resume', bearer)).toBe(403);
  expect(await act('resume', { ...allowed, 'sec-fetch-site': 'cross-site' })).toBe(403);
  await expectOnEveryInstance(true);
  expect(await act('resume', allowed)).toBe(200);
  await expectOnEveryInstance(false);
}
