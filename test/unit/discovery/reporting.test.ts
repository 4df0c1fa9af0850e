import { RaftNode } from 'raftbeat';
import { Discovery, type Find, follow } from 'raftbeat/discovery';
import { beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';

let printed: string[];

beforeEach(() => {
  printed = [];
  vi.spyOn(console, 'error').mockImplementation((line) => printed.push(line));
  vi.useFakeTimers();
  cleanups.push(() => vi.useRealTimers());
});

function discover(find: Find, refreshMs = 5_000): Discovery {
  const discovery = new Discovery({ find, refreshMs });
  cleanups.push(() => discovery.close());
  return discovery;
}

const failing: Find = () => Promise.reject(new Error('fetch failed', { cause: new Error('ECONNREFUSED') }));

test('when lookups keep failing, Discovery prints the error and its cause only once', async () => {
  discover(failing);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(printed).toEqual([expect.stringMatching(/UNREACHABLE.*ECONNREFUSED/)]);
});

test('a lookup that fails again after a success is printed again, with its frames', async () => {
  discover(vi.fn(failing).mockImplementationOnce(failing).mockResolvedValueOnce(['a']));
  await vi.advanceTimersByTimeAsync(600_000);
  expect(printed).toEqual(Array(2).fill(expect.stringMatching(/UNREACHABLE.*\n {4}at .*reporting\.test/)));
});

test('while lookups keep failing, a changed error is printed at most once a minute', async () => {
  let request = 0;
  discover(() => Promise.reject(new Error(`request ${request++} failed`)));
  await vi.advanceTimersByTimeAsync(125_000);
  expect(printed.map((entry) => /request (\d+)/.exec(entry)?.[1])).toEqual(['0', '12', '24']);
});

test("a lookup's error is printed without the credentials of its URL", async () => {
  discover(() => Promise.reject(new Error('GET https://app:hunter2@consul/v1?token=hunter2 failed')));
  await vi.advanceTimersByTimeAsync(0);
  expect(printed).toEqual([expect.stringContaining('GET https://***@consul/v1?*** failed')]);
  expect(printed.join()).not.toContain('hunter2');
});

test('closing reports the dropped errors of a `found` listener, and leaves no timer', async () => {
  let lookups = 0;
  const discovery = discover(async () => [`peer-${lookups++}`], 10);
  discovery.on('found', () => Promise.reject(new Error('broken')));
  await vi.advanceTimersByTimeAsync(145);
  discovery.close();
  expect(printed.slice(10)).toEqual([
    'raftbeat discovery: LISTENER_FAILED: the rate limit dropped 5 entries',
  ]);
  expect(vi.getTimerCount()).toBe(0);
});

test('if Discovery is closed or has an `error` listener, lookup failures are not printed', async () => {
  const listener = vi.fn();
  discover(failing).on('error', listener);
  discover(failing).close();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(listener).toHaveBeenCalledTimes(2);
  expect(printed).toEqual([]);
});

test('when a listener for the `found` event fails, Discovery prints the error', async () => {
  discover(async () => ['a']).on('found', () => Promise.reject(new Error('broken')));
  await vi.advanceTimersByTimeAsync(0);
  expect(printed).toEqual([expect.stringMatching(/LISTENER_FAILED.*broken/)]);
});

test('when members() has waited 30 s, Discovery prints a warning that lists the peers found so far', async () => {
  const discovery = discover(async () => ['a', 'b']);
  discovery.members(3).catch(() => {});
  await discovery.members(2);
  await vi.advanceTimersByTimeAsync(29_999);
  expect(printed).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  expect(printed).toEqual([expect.stringMatching(/DISCOVERY_STALLED.* 3 .*"a","b"/)]);
});

test.each<[string, Find]>([
  ['hangs', () => new Promise(() => {})],
  ['stops finding peers', async () => []],
])('when the lookup %s, Discovery warns only once', async (_, later) => {
  const codes: string[] = [];
  const discovery = discover(vi.fn(later).mockResolvedValueOnce(['a']));
  discovery.on('warning', ({ code }) => codes.push(code));
  await vi.advanceTimersByTimeAsync(90_000);
  expect(codes).toEqual(['DISCOVERY_STALLED']);
});

test.each([2 ** 31 - 1, 2 ** 31, 2 ** 33])('Discovery honors a refreshMs of %i', async (refreshMs) => {
  const find = vi.fn(async () => ['a']);
  discover(find, refreshMs);
  for (const ms of [10, refreshMs - 11]) {
    await vi.advanceTimersByTimeAsync(ms);
    expect(find).toHaveBeenCalledTimes(1);
  }
  await vi.advanceTimersByTimeAsync(1);
  expect(find).toHaveBeenCalledTimes(2);
});

test('follow() warns once about a membership change that keeps failing', async () => {
  const node = new RaftNode({ ip: 'a', registry: true, leaderTimeoutMs: 10_000 });
  vi.spyOn(node, 'addPeer').mockRejectedValue(new Error('ECONNREFUSED'));
  const warnings: string[] = [];
  node.on('warning', ({ code, message }) => warnings.push(`${code} ${message}`));
  await node.start();
  const following = follow(
    node,
    discover(async () => ['a', 'b']),
  );
  await vi.advanceTimersByTimeAsync(25_000);
  expect(warnings).toEqual([]);
  await vi.advanceTimersByTimeAsync(90_000);
  expect(warnings).toEqual([expect.stringMatching(/^DISCOVERY_STALLED addPeer\("b"\).*ECONNREFUSED/)]);
  await Promise.all([node.stop(), following, vi.advanceTimersByTimeAsync(1_000)]);
});
