import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, test, vi } from 'vitest';
import { MessageBudget } from '../../../src/transports/websocket/message-budget.ts';
import { slowTest } from '../../support/sweeps.ts';
import { cleanups, PEER, SNAPSHOT } from '../../support/transports/http.ts';
import { dialed, introduction, peer } from '../../support/transports/websocket.ts';

const MIB = 1_048_576;
const OPTIONS = { bodyLimitBytes: 70_000, pingMs: 600_000 };
const LONG = 'x'.repeat(69_000);

test('when WebSocket buffers exceed their shared memory limit, only the connection with the largest buffer is closed', () => {
  const budget = new MessageBudget(MIB);
  const [small, large] = [{ terminate: vi.fn() }, { terminate: vi.fn() }];
  budget.add(small);
  budget.add(large);
  budget.charge(large, 64 * MIB);
  expect(large.terminate).not.toHaveBeenCalled();
  budget.charge(small, MIB);
  expect(large.terminate).toHaveBeenCalledOnce();
  expect(small.terminate).not.toHaveBeenCalled();
  budget.charge(large, -64 * MIB);
  budget.charge(small, 64 * MIB);
  expect(small.terminate).toHaveBeenCalledOnce();
});

slowTest.each([
  ['incomplete', false],
  ['unparsed', true],
])(
  'when %s WebSocket messages exceed the memory limit, a node disconnects a sender and keeps serving other peers',
  async (_, fin) => {
    const [a, b] = [await peer(OPTIONS), await peer(OPTIONS)];
    await a.ask(b.ip);
    vi.spyOn(MessageBudget.prototype, 'enqueueParse').mockImplementation(() => {});
    const clients = await Promise.all(
      Array.from({ length: 66 }, (_, at) => dialed(b.ip, introduction(b.ip, `client-${at}`))),
    );
    for (const { socket } of clients) socket.send(JSON.stringify({ m: LONG }), { fin });
    const [code] = await Promise.any(clients.map(({ socket }) => once(socket, 'close')));
    expect(code).toBe(1006);
    expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
  },
);

slowTest(
  'a WebSocket message no longer counts toward the memory limit once it has been handled',
  async () => {
    const reply = { ...SNAPSHOT, voteFor: LONG };
    const [a, b] = [await peer(OPTIONS), await peer(OPTIONS, async () => reply)];
    for (let sent = 0; sent < 70; sent++)
      expect(await a.ask(b.ip, { type: 'read', key: LONG })).toEqual(reply);
  },
);

test('when unread WebSocket replies exceed the memory limit, a node disconnects one slow client and keeps serving other peers', async () => {
  const reply = { ...SNAPSHOT, voteFor: LONG };
  const [a, b] = [await peer(OPTIONS), await peer(OPTIONS, async () => reply)];
  await a.ask(b.ip);
  const accepted: Socket[] = [];
  const onAccepted = (event: unknown): void => void accepted.push((event as { socket: Socket }).socket);
  subscribe('net.server.socket', onAccepted);
  cleanups.push(() => unsubscribe('net.server.socket', onAccepted));
  const clients = await Promise.all(
    Array.from({ length: 11 }, (_, at) => dialed(b.ip, introduction(b.ip, `client-${at}`))),
  );
  // Corking the sockets simulates full kernel buffers. Each client's three replies fit within the limit per
  // connection, but all 33 replies together exceed the shared budget.
  for (const socket of accepted) socket.cork();
  for (const { socket } of clients) for (const q of [1, 2, 3]) socket.send(JSON.stringify({ q, m: PEER }));
  await Promise.any(clients.map(({ socket }) => once(socket, 'close')));
  expect(await a.ask(b.ip)).toEqual(reply);
  expect(accepted.filter(({ destroyed }) => destroyed)).toHaveLength(1);
});
