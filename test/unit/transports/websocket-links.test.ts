import { expect, test, vi } from 'vitest';
import type { Link } from '../../../src/transports/websocket/link.js';
import { Links } from '../../../src/transports/websocket/links.js';

test('There are two thousand connections at most, and another one when one of them has ended', () => {
  const links = new Links('a', () => Promise.reject(), 60_000);
  const some = Array.from(
    { length: 2_000 },
    () => ({ isProven: false, peer: { ip: 'b' } }) as unknown as Link,
  );
  for (const link of some) {
    expect(links.isFull).toBe(false);
    links.add(link);
  }
  expect(links.isFull).toBe(true);
  some[0]?.onEnd();
  expect(links.isFull).toBe(false);
});

test('Without a connection no timer runs, so that a start that fails leaves none behind', () => {
  const setTimer = vi.spyOn(globalThis, 'setInterval');
  new Links('a', () => Promise.reject(), 60_000);
  const { length } = setTimer.mock.calls;
  setTimer.mockRestore();
  expect(length).toBe(0);
});
