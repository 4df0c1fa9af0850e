// "Run again" on the page is refused unless the stored state still shows the run as incomplete.
import { dashboard } from 'raftbeat/dashboard';
import { expect, test, vi } from 'vitest';
import { kindsOr } from '../../support/schedules/kinds.ts';
import { fail, iso, wallMs } from '../../support/schedules/schedule-cluster.ts';
import { elected, type Instance, type Service } from '../../support/schedules/service.ts';

const QUIET = { logger: { info() {}, warn() {}, error() {} } };
/** The only run in these tests is due at 10 s. */
const cron = '30 * * * * *';

async function runAgain({ raft, status }: Instance, condition = '&ifIncomplete=1'): Promise<string> {
  const url = `http://app/?action=runNow&schedule=${status.name}&scheduledAt=${iso(10)}${condition}`;
  const jobs = dashboard(raft, { authorize: () => true, controls: true });
  const response = await jobs.fetch(new Request(url, { method: 'POST', headers: { 'x-raftbeat': '1' } }));
  return response.ok ? 'accepted' : `${response.status} ${await response.text()}`;
}

const click = (service: Service) => service.finish(runAgain(service.followers[0]));
const failingOnce = () => vi.fn<() => unknown>().mockImplementationOnce(fail);
const COMPLETED = /^409 .*has completed in the meantime/;

test.each(kindsOr('nodes'))(
  'on %s, a second click is refused, but a deliberate repeat is not',
  async (kind) => {
    const service = (await elected(kind, QUIET)).add({ cron, maxAttempts: 1 }, failingOnce());
    await service.runTo(12);
    expect(await click(service)).toBe('accepted');
    await service.runTo(15);
    expect(await click(service)).toMatch(COMPLETED);
    expect(await service.finish(runAgain(service.leader, ''))).toBe('accepted');
    await service.runTo(18);
    expect(service.ticks).toEqual([10, 10, 10]);
  },
);

test('a request is refused if the run completes between its read and its write', async () => {
  const service = (await elected('replicas', QUIET)).add({ cron, maxAttempts: 1 }, failingOnce());
  await service.runTo(12);
  const [slow] = service.followers;
  const { swap } = slow.record!;
  vi.spyOn(slow.record!, 'swap').mockImplementationOnce((...args) =>
    slow.work(2_000).then(() => swap(...args)),
  );
  const replies = await service.finish(Promise.all([runAgain(slow), runAgain(service.leader)]));
  expect(replies).toEqual([expect.stringMatching(COMPLETED), 'accepted']);
  expect(service.ticks).toEqual([10, 10]);
});

test.each([
  ['full', COMPLETED],
  ['none', /^409 .*may have completed/],
] as const)(
  'with history %s, a run whose retry succeeded is refused, even after later runs',
  async (history, refusal) => {
    const service = (await elected('replicas', QUIET)).add({ history }, failingOnce());
    await service.runTo(15);
    expect(await click(service)).toMatch(COMPLETED);
    await service.runTo(21);
    expect(await click(service)).toMatch(refusal);
  },
);

test('a run that returned after an abort can be repeated until an attempt completes it', async () => {
  const service = (await elected('replicas', QUIET)).add({ cron, runLeaseMs: 0 }, (_, instance) =>
    instance.work(300),
  );
  await service.runTo(10.1);
  await service.stop(service.leader);
  await service.runTo(15);
  expect(await click(service)).toBe('accepted');
  await service.runTo(18);
  expect(await click(service)).toMatch(COMPLETED);
});

test("a run is refused while its retry outlives a former leader's late success", async () => {
  const service = (await elected('replicas', QUIET)).add({ cron, runLeaseMs: 0 }, (_, instance) =>
    instance.work(8_000),
  );
  await service.runTo(10.1);
  await service.finish<unknown>(service.leader.raft.resign());
  await service.runTo(18.2);
  expect(await click(service)).toMatch(/^409 .*is in progress/);
  expect(service.followers[0].attempts).toMatchObject([{ wasAborted: true }, { result: 'running' }]);
});

test('a run that an older release completed is refused, even after the next run', async () => {
  const service = (await elected('replicas', QUIET)).add({ retryDelaysMs: [8_000] }, failingOnce());
  await service.runTo(11);
  // An older release stores the success of its retry, and leaves the history as it is.
  const success = { attempt: 2, result: 'succeeded', startedAtMs: wallMs(11), retryAtMs: null };
  service.record.value = JSON.stringify(JSON.parse(service.record.value!), (_, value) =>
    value?.run ? { ...value, writeId: 'older', run: { ...value.run, ...success } } : value,
  );
  await service.runTo(22);
  expect(service.ticks).toEqual([10, 20]);
  expect(await click(service)).toMatch(COMPLETED);
});
