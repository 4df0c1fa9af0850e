import { expect, test } from 'vitest';
import { Silences } from '../../../src/transports/broker/silences.ts';

const REQUEST = { from: 'a', process: '1', to: ['b'], frame: { q: 1 } };

test('a silence begins with the first unanswered request, and not with a reply', () => {
  const silences = new Silences();
  for (const frame of [{ a: 1 }, { q: 1 }, { q: 2 }]) {
    silences.onSend({ ...REQUEST, frame });
    silences.tick(false);
  }
  expect([silences.ticksOf('b'), silences.ticksOf('c')]).toEqual([2, 0]);
});

test.each<[string, (silences: Silences) => void]>([
  ['the peer sends a message', (silences) => silences.onMessageFrom('b')],
  ["this node's link is suspect", (silences) => silences.tick(true)],
])('a silence ends when %s', (_, end) => {
  const silences = new Silences();
  silences.onSend(REQUEST);
  silences.tick(false);
  end(silences);
  silences.tick(false);
  expect(silences.ticksOf('b')).toBe(0);
});
