import dns from 'node:dns';
import http from 'node:http';
import { describe, expect, test, vi } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import { ask, impostor, listening, rejection, SECRET } from '../../support/transports/http.ts';
import { HTTP_BASED, publishSpies, starter } from '../../support/transports/http-based.ts';

describe.each(HTTP_BASED)('When a request fails, %s', (_, Transport) => {
  const start = starter(Transport);

  test.each([
    [502, 'UNREACHABLE'],
    [503, 'UNREACHABLE'],
    [504, 'UNREACHABLE'],
    [401, 'BAD_REPLY'],
    [404, 'BAD_REPLY'],
  ])('reports HTTP status %i from a proxy as %s', async (status, code) => {
    const proxy = await impostor((_, res) => res.writeHead(status).end('no backend'));
    const { transport } = await start({ secret: SECRET });
    expect(await rejection(ask(transport, proxy))).toMatchObject({
      code,
      message: expect.stringContaining(`status ${status}`),
    });
  });

  test('does not report an authentication error if the peer is stopped or the path is wrong', async () => {
    const { transport } = await start({ secret: SECRET });
    const stopped = await listening(
      http.createServer(new Transport({ secret: SECRET, listen: false }).handler),
    );
    expect((await rejection(ask(transport, stopped))).code).toBe('UNREACHABLE');
    const elsewhere = await start({ secret: SECRET, path: '/other' });
    expect((await rejection(ask(transport, elsewhere.ip))).code).toBe('BAD_REPLY');
  });

  test('names the node that answered at the address of another, and the remedy', async () => {
    const other = await start();
    const { transport } = await start({ listen: false, address: () => other.ip });
    expect(await rejection(ask(transport, 'expected:1'))).toMatchObject({
      code: 'BAD_REPLY',
      message: expect.stringMatching(
        `address of expected:1: its id is ${other.ip}\\. .*correct that id or the address`,
      ),
    });
  });

  test("reports the error for each IP address of the peer's host", async () => {
    const { transport } = await start();
    const failures = ['ECONNREFUSED', 'ENETUNREACH'].map((code) => new Error(code));
    vi.spyOn(dns.promises, 'lookup').mockRejectedValue(new AggregateError(failures));
    publishSpies();
    expect((await rejection(ask(transport, await freeAddress()))).message).toMatch(
      /ECONNREFUSED.*ENETUNREACH/,
    );
  });
});
