import http from 'node:http';
import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import type { WebSocket } from 'ws';
import { overConnection } from '../../../src/workarounds/ws-connection.js';
import { SNAPSHOT } from '../../support/transports/http.js';
import { peer } from '../../support/transports/websocket.js';

test('a WebSocket connects even if a library such as global-agent has patched http.request, and the patch stays in place', async () => {
  const patched = vi.spyOn(http, 'request').mockImplementation(() => {
    throw new Error('the request went to the proxy');
  });
  const [a, b] = [await peer(), await peer()];
  expect(await a.ask(b.ip)).toEqual(SNAPSHOT);
  expect(http.request).toBe(patched);
});

test('if a WebSocket ignores the connection that was prepared for it, both are closed', () => {
  const connection = new PassThrough();
  const socket = { on: () => socket, terminate: vi.fn() };
  expect(overConnection(connection, () => socket as unknown as WebSocket)).toBeNull();
  expect(socket.terminate).toHaveBeenCalledOnce();
  expect(connection.destroyed).toBe(true);
});

test('a WebSocket that gets its connection only through the createConnection option is not closed', () => {
  const connection = new PassThrough();
  const socket = overConnection(connection, (connect) => ({ stream: connect(0) }) as unknown as WebSocket);
  expect(socket).toEqual({ stream: connection });
});

test('http.request and http.get are restored if the WebSocket constructor throws', () => {
  const { request, get } = http;
  const create = () => {
    throw new Error('invalid URL');
  };
  expect(() => overConnection(new PassThrough(), create)).toThrow('invalid URL');
  expect([http.request, http.get]).toEqual([request, get]);
});
