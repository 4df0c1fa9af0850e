import { describe, expect, test, vi } from 'vitest';
import type { RaftRequest } from '../../../src/core/messages.ts';
import { HttpTransport, type HttpTransportOptions } from '../../../src/transports/http/http.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { freeAddress } from '../../support/ports.ts';
import { ask, cleanups, client, post, rejection, SECRET, send } from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

const RESIGN: RaftRequest = { type: 'resign' };
const PROMOTE: RaftRequest = { type: 'members', action: 'promote', ip: 'c:1' };
const HANDED_OVER = { successor: 'c:1' };

describe.each([
  ['http', HttpTransport],
  ['websocket', WebSocketTransport],
] as const)('An admin command over %s', (_, Transport) => {
  /** Starts a transport with a spy receiver. */
  async function serving(options: HttpTransportOptions = {}) {
    const ip = await freeAddress();
    const transport = new Transport(options);
    cleanups.push(() => transport.stop());
    const receive = vi.fn(async () => HANDED_OVER);
    await transport.start(ip, receive);
    return { ip, receive };
  }

  test.each([
    ['by default if no secret is configured', {}],
    [
      'when `remoteOrders` is off, even if the sender knows the secret',
      { secret: SECRET, remoteOrders: false },
    ],
  ])('is rejected %s', async (_, options) => {
    const { ip, receive } = await serving(options);
    for (const order of [RESIGN, PROMOTE])
      expect(await ask(await client(options), ip, order)).toMatchObject({ code: 'UNAUTHORIZED' });
    expect(receive).not.toHaveBeenCalled();
  });

  test('is accepted without a secret if remoteOrders is set', async () => {
    const { ip } = await serving({ remoteOrders: true });
    expect(await post(ip, 'resign', RESIGN)).toMatchObject({ status: 200, body: HANDED_OVER });
  });

  test('is accepted from a sender that knows the secret', async () => {
    const { ip, receive } = await serving({ secret: SECRET });
    expect(await ask(await client({ secret: SECRET }), ip, { ...RESIGN, to: 'c:1' })).toEqual(HANDED_OVER);
    expect(receive).toHaveBeenCalledWith({ ...RESIGN, to: 'c:1' }, expect.any(String), undefined);
  });

  test.each([
    ['does not sign', undefined],
    ['signs with another secret', 'another secret of some length'],
  ])('is rejected if the sender %s, even when `remoteOrders` is on', async (_, secret) => {
    const { ip, receive } = await serving({ secret: SECRET, remoteOrders: true });
    if (secret === undefined) expect(await post(ip, 'resign', RESIGN)).toMatchObject({ status: 401 });
    else
      expect(await rejection(ask(await client({ secret }), ip, RESIGN))).toMatchObject({
        code: 'UNAUTHORIZED',
      });
    expect(receive).not.toHaveBeenCalled();
  });

  test('cannot be sent with GET', async () => {
    const { ip, receive } = await serving({ remoteOrders: true });
    expect(await send(ip, '/raft/resign')).toMatchObject({ status: 405 });
    expect(receive).not.toHaveBeenCalled();
  });
});

test('An admin command over a WebSocket is rejected by default if no secret is configured', async () => {
  const receive = vi.fn(async () => HANDED_OVER);
  const [a, b] = [await peer({}, receive), await peer()];
  expect(await b.ask(a.ip, RESIGN)).toMatchObject({ code: 'UNAUTHORIZED' });
  expect(receive).not.toHaveBeenCalled();
});
