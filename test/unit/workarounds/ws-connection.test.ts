import http from 'node:http';
import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import type { WebSocket } from 'ws';
import { overConnection } from '../../../src/workarounds/ws-connection.ts';
import { SNAPSHOT } from '../../support/transports/http.ts';
import { peer } from '../../support/transports/websocket.ts';

test('a WebSocket still connects when a library such as global-agent has patched http.request', async () => {
  const patched = vi.spyOn(http, 'request').mockImplementation(() => {
    throw new Error('the request went to the proxy');
  });
  const [a, b] = [await peer(), await peer()];
  expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
  expect(http.request).toBe(patched);
});

test('overConnection() cleans up if the WebSocket library ignores the supplied TCP socket', () => {
  const connection = new PassThrough();
  const socket = { on: () => socket, terminate: vi.fn() };
  expect(overConnection(connection, () => socket as unknown as WebSocket)).toBeNull();
  expect(socket.terminate).toHaveBeenCalledOnce();
  expect(connection.destroyed).toBe(true);
});

test('overConnection() also works with a WebSocket library that only supports the createConnection option', () => {
  const connection = new PassThrough();
  const socket = overConnection(connection, (connect) => ({ stream: connect(0) }) as unknown as WebSocket);
  expect(socket).toEqual({ stream: connection });
});

test('overConnection() restores http.request and http.get if the WebSocket constructor throws', () => {
  const { request, get } = http;
  const create = () => {
    throw new Error('invalid URL');
  };
  expect(() => overConnection(new PassThrough(), create)).toThrow('invalid URL');
  expect([http.request, http.get]).toEqual([request, get]);
});
