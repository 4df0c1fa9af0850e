import { expect, test, vi } from 'vitest';
import { type BusListener, BusTransport } from '../../../src/transports/bus/bus.ts';
import { fakeTimers } from '../../support/fake-timers.ts';
import { heapBytes } from '../../support/heap.ts';
import { settle } from '../../support/promises.ts';
import { answerPeer, cleanups, PEER } from '../../support/transports/http.ts';

/** Long enough for the transport to run its periodic check for silent peers twice. */
const EVICTION_WAIT_MS = 600;

test('BusTransport forgets idle senders, so that messages from many different ids do not leak memory', async () => {
  fakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  let listener: BusListener | null = null;
  let answers = 0;
  const transport = new BusTransport({
    open: async (_, given) => {
      listener = given;
    },
    send: () => {
      answers++;
    },
    close: async () => {},
  });
  cleanups.push(() => transport.stop());
  await transport.start('a', answerPeer);
  const publishRaw = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++)
      listener?.onMessage({ from: `nobody ${at}`, process: '1', to: null, frame: { q: 1, m: PEER } });
    await settle();
    vi.advanceTimersByTime(EVICTION_WAIT_MS);
  };
  await publishRaw(100);
  const before = heapBytes();
  await publishRaw(20_000);
  expect(answers).toBeGreaterThan(20_000);
  expect(heapBytes() - before).toBeLessThan(4_000_000);
});
