import { expect, test, vi } from 'vitest';
import { BroadcastTransport } from '../../../src/transports/broadcast.ts';
import { fakeTimers } from '../../support/fake-timers.ts';
import { forbidUnhandledRejections, settle } from '../../support/promises.ts';
import { answerPeer, PEER, rejection } from '../../support/transports/http.ts';

forbidUnhandledRejections();

function fail(): never {
  throw new Error('the bus is disconnected');
}

test.each([
  ['throws', fail],
  ['rejects', async () => fail()],
])('BroadcastTransport survives a channel whose postMessage %s', async (_, postMessage) => {
  fakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const channel = Object.assign(new EventTarget(), { postMessage: (): unknown => undefined });
  const transport = new BroadcastTransport({ channel });
  await transport.start('a', answerPeer);
  const failure = rejection(transport.request('b', PEER, { signal: new AbortController().signal }));
  channel.postMessage = postMessage;
  const data = { from: 'c', process: '1', to: ['a'], frame: { q: 1, m: PEER } };
  channel.dispatchEvent(new MessageEvent('message', { data }));
  await settle();
  vi.advanceTimersByTime(1_000);
  expect((await failure).code).toBe('UNREACHABLE');
  await transport.stop();
});
