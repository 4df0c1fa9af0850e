import { expect, test, vi } from 'vitest';
import { type Frame, RpcChannel } from '../../../src/transports/shared/rpc-channel.ts';
import { answerPeer, PEER, rejection } from '../../support/transports/http.ts';

function conversation() {
  const sent: Frame[] = [];
  const idle = vi.fn();
  const send = (frame: Frame) => void sent.push(frame);
  const talk = new RpcChannel({ ip: 'b', receive: answerPeer, send, detectsDisconnect: true });
  talk.onIdle = idle;
  return { sent, idle, talk };
}

test('RpcChannel does not send a request whose signal is already aborted', async () => {
  const { sent, talk } = conversation();
  expect((await rejection(talk.ask(PEER, AbortSignal.abort()))).code).toBe('ABORTED');
  expect(sent).toEqual([]);
});

test('RpcChannel reports that no requests are pending once the last request is aborted', async () => {
  const { sent, idle, talk } = conversation();
  const abort = new AbortController();
  const asked = rejection(talk.ask(PEER, abort.signal));
  abort.abort();
  expect((await asked).code).toBe('ABORTED');
  expect(sent).toEqual([{ q: 0, m: PEER }, { x: 0 }]);
  expect(idle).toHaveBeenCalledOnce();
});
