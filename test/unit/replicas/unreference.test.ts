import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { unreference } from '../../../src/replicas/connections/self-closing-owner.ts';

test('a socket is unreferenced at once, and again when it connects to a later address of its host', () => {
  const socket = Object.assign(new PassThrough(), { unref: vi.fn() });
  unreference(socket);
  expect(socket.unref).toHaveBeenCalledTimes(1);
  socket.emit('connect');
  expect(socket.unref).toHaveBeenCalledTimes(2);
});
