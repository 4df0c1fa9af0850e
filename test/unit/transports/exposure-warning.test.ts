import http from 'node:http';
import { Server } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import { listening, member, SECRET, send } from '../../support/transports/http.ts';
import { HTTP_BASED, starter } from '../../support/transports/http-based.ts';

describe.each(HTTP_BASED)('The NO_AUTHENTICATION warning of %s', (_, Transport) => {
  const start = starter(Transport);

  const mutual = { ...member(), requestCert: true };

  test.each([
    ['0.0.0.0', 'nothing', 1, {}],
    ['::', 'TLS alone', 1, { tls: member() }],
    ['::', 'unverified client certificates', 1, { tls: { ...mutual, rejectUnauthorized: false } }],
    ['::', 'client certificates', 0, { tls: mutual }],
    ['::', 'a secret', 0, { secret: SECRET }],
    ['127.0.0.2', 'nothing', 0, {}],
    ['::1', 'nothing', 0, {}],
  ])(
    'is emitted only for an exposed server (address: %s, protection: %s, warnings: %i)',
    async (address, _, count, options) => {
      const { warnings, restart } = await start(options);
      vi.spyOn(Server.prototype, 'address').mockReturnValue({ address, family: '', port: 7001 });
      await restart();
      await restart();
      expect(warnings).toEqual(Array(count).fill('NO_AUTHENTICATION'));
    },
  );

  test.each(['before', 'after'])(
    'is also emitted for a shared server (listening begins %s transport.start())',
    async (when) => {
      const server = http.createServer();
      vi.spyOn(server, 'address').mockReturnValue({ address: '::', family: 'IPv6', port: 7001 });
      if (when === 'before') await listening(server);
      const { warnings } = await start({ server });
      if (when === 'after') await listening(server);
      expect(warnings).toEqual(['NO_AUTHENTICATION']);
    },
  );

  test('is emitted when a mounted handler first receives a request on a non-loopback address', async () => {
    const { transport, warnings } = await start({ listen: false });
    const server = http.createServer(transport.handler);
    const ip = await listening(server);
    await send(ip, '/raft/peer');
    expect(warnings).toEqual([]);
    server.on('connection', (socket) =>
      Object.defineProperty(socket, 'localAddress', { value: '192.0.2.1' }),
    );
    await send(ip, '/raft/peer');
    expect(warnings).toEqual(['NO_AUTHENTICATION']);
  });
});
