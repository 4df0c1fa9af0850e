import { expect, test, vi } from 'vitest';
import type { Link } from '../../../src/transports/websocket/link.ts';
import { Links } from '../../../src/transports/websocket/links.ts';

test('the WebSocket connection pool (`Links`) allows at most 2,000 connections at a time', () => {
  const links = new Links('a', () => Promise.reject(), 60_000);
  const some = Array.from(
    { length: 2_000 },
    () => ({ isAuthenticated: false, peer: { ip: 'b' } }) as unknown as Link,
  );
  for (const link of some) {
    expect(links.isFull).toBe(false);
    links.add(link);
  }
  expect(links.isFull).toBe(true);
  some[0]?.onEnd();
  expect(links.isFull).toBe(false);
});

test('the WebSocket connection pool (`Links`) starts no timer before the first connection', () => {
  const setTimer = vi.spyOn(globalThis, 'setInterval');
  new Links('a', () => Promise.reject(), 60_000);
  const { length } = setTimer.mock.calls;
  setTimer.mockRestore();
  expect(length).toBe(0);
});
