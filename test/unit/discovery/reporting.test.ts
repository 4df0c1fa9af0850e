import { RaftNode } from 'raftbeat';
import { Discovery, type Find, follow } from 'raftbeat/discovery';
import { beforeEach, expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.js';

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

test('prints a repeated failure once, with its underlying cause', async () => {
  discover(failing);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(printed).toEqual([expect.stringMatching(/UNREACHABLE.*ECONNREFUSED/)]);
});

test('does not print a lookup failure if there is an error listener or the discovery is closed', async () => {
  const listener = vi.fn();
  discover(failing).on('error', listener);
  discover(failing).close();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(listener).toHaveBeenCalledTimes(2);
  expect(printed).toEqual([]);
});

test('prints an error thrown by a `found` listener', async () => {
  discover(async () => ['a']).on('found', () => Promise.reject(new Error('broken')));
  await vi.advanceTimersByTimeAsync(0);
  expect(printed).toEqual([expect.stringMatching(/LISTENER_FAILED.*broken/)]);
});

test('warns when members() has waited 30 s, and lists the peers found', async () => {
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
])('warns once when the lookup %s', async (_, later) => {
  const codes: string[] = [];
  const discovery = discover(vi.fn(later).mockResolvedValueOnce(['a']));
  discovery.on('warning', ({ code }) => codes.push(code));
  await vi.advanceTimersByTimeAsync(90_000);
  expect(codes).toEqual(['DISCOVERY_STALLED']);
});

test.each([2 ** 31 - 1, 2 ** 31, 2 ** 33])('honors a refreshMs of %i', async (refreshMs) => {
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
