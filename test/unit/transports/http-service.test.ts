import { createServer } from 'node:http';
import { expect, test, vi } from 'vitest';
import { BaseHttpTransport } from '../../../src/transports/http/base-transport.js';
import { HttpTransport } from '../../../src/transports/http/http.js';

test('a failed start closes connections opened during startup', async () => {
  const client = { request: vi.fn(), close: vi.fn() };
  const inbound = { serve: vi.fn(), close: vi.fn(async () => {}) };
  const server = createServer();
  class Unlucky extends BaseHttpTransport {
    protected override assemble = () => ({ client, inbound });
  }
  const lucky = new HttpTransport({ server });
  await lucky.start('a:1', vi.fn());
  await expect(new Unlucky({ server }).start('b:1', vi.fn())).rejects.toMatchObject({
    code: 'DUPLICATE_PEER',
  });
  await lucky.stop();
  expect(client.close).toHaveBeenCalledOnce();
  expect(inbound.close).toHaveBeenCalledOnce();
});
