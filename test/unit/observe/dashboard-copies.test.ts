import { RaftNode } from 'raftbeat';
import { expect, test, vi } from 'vitest';
import { EVERY_MINUTE, elected } from '../../support/schedules/service.ts';

test('a second copy of the package controls an elector behind a Proxy', async () => {
  const log = vi.spyOn(console, 'error').mockImplementation(() => {});
  const service = (await elected('replicas')).add(EVERY_MINUTE);
  const [{ raft }] = service.followers;
  vi.resetModules();
  expect((await import('raftbeat')).RaftNode).not.toBe(RaftNode);
  const { dashboard } = await import('raftbeat/dashboard');
  const proxy = new Proxy(
    {},
    { get: (_, key) => (typeof key === 'symbol' ? undefined : Reflect.get(raft, key)) },
  );
  const jobs = dashboard(proxy as RaftNode, { authorize: () => true, controls: true });
  const request = new Request('http://app/?action=runNow&schedule=report', {
    method: 'POST',
    headers: { 'x-raftbeat': '1' },
  });
  const run = async () => (await service.finish(jobs.fetch(request))).status;
  expect([await run(), await run()]).toEqual([200, 409]);
  log.mockRestore();
});
