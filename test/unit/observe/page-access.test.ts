// How the page finds out whether its user may act.
import { type DashboardOptions, dashboard } from 'raftbeat/dashboard';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TOKEN } from '../../support/dashboard/mounted.ts';
import { elected } from '../../support/schedules/service.ts';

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

test('says that a user may act if there is only a token', async () => {
  const jobs = dashboard((await elected('replicas')).leader.raft, { token: TOKEN, controls: true });
  const headers = { authorization: `Bearer ${TOKEN}` };
  const response = await jobs.fetch(new Request('http://app/?json&page&access', { headers }));
  expect(await response.json()).toMatchObject({ isViewOnly: false });
});

test.each([
  [1_200, false, true],
  [1_200, true, false],
  [11_000, true, true],
])('if authorize takes %d ms to return %s, isViewOnly is %s', async (ms, result, isViewOnly) => {
  const slowly = () => new Promise<boolean>((resolve) => setTimeout(resolve, ms, result));
  const get = await mount({ authorize: (_, access) => access === 'view' || slowly(), controls: true });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const report = get('json&page&access');
  await vi.advanceTimersByTimeAsync(ms);
  expect(await report).toMatchObject({ isViewOnly });
});
