// How the page finds out whether its user may act.
import { type DashboardOptions, dashboard } from 'raftbeat/dashboard';
import { expect, onTestFinished, test, vi } from 'vitest';
import { elected } from '../../support/schedules/service.js';

async function mount(options: DashboardOptions<Request>) {
  const jobs = dashboard((await elected('replicas')).leader.raft, options);
  return async (query: string) =>
    Object(await (await jobs.fetch(new Request(`http://app/?${query}`))).json());
}

test.each([
  ['json&page&access', true, ['view', 'control'], true],
  ['json&page&access', false, ['view'], undefined],
  ['json&page', true, ['view'], undefined],
  ['json', true, ['view'], undefined],
])('for ?%s with controls: %s, authorize is asked about %j', async (query, controls, asked, isViewOnly) => {
  const authorize = vi.fn((_: unknown, access: string) => access === 'view');
  const report = await (await mount({ authorize, controls }))(query);
  expect(authorize.mock.calls.map(([, access]) => access)).toEqual(asked);
  expect([report.controls, report.isViewOnly]).toEqual([controls, isViewOnly]);
});

test('says that a user may act, so that the buttons come back', async () => {
  const get = await mount({ authorize: () => true, controls: true });
  expect(await get('json&page&access')).toMatchObject({ isViewOnly: false });
});

test('a slow check of the right to act delays the data by one second only', async () => {
  const authorize = vi.fn((_: unknown, access: string) => access === 'view' || new Promise<never>(() => {}));
  const get = await mount({ authorize, controls: true });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const report = get('json&page&access');
  await vi.advanceTimersByTimeAsync(1_000);
  expect(authorize).toHaveBeenCalledTimes(2);
  expect(await report).toHaveProperty('schedules');
  expect(await report).not.toHaveProperty('isViewOnly');
});
