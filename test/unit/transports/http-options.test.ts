import * as http from 'node:http';
import { describe, expect, test } from 'vitest';
import { HttpTransport, type HttpTransportOptions } from '../../../src/transports/http/http.ts';

describe('The BAD_OPTION error of HttpTransport', () => {
  const server = http.createServer();
  test.each<[string, unknown]>([
    ['path', { path: 'raft' }],
    ['path', { path: '/raft/' }],
    ['path', { path: '/' }],
    ['path', { path: '/a b' }],
    ['path', { path: 7 }],
    ['secret', { secret: 'fifteen letters' }],
    ['secret', { secret: 1_234_567_890_123_456 }],
    ['authWindowMs', { authWindowMs: 0 }],
    ['authWindowMs', { authWindowMs: 1.5 }],
    ['bodyLimitBytes', { bodyLimitBytes: -1 }],
    ['bodyLimitBytes', { bodyLimitBytes: Number.NaN }],
    ['bind.port', { bind: { port: 65_536 } }],
    ['bind.port', { bind: { port: 0 } }],
    ['bind.host', { bind: { host: '' } }],
    ['bind', { bind: {}, listen: false }],
    ['bind', { bind: {}, server }],
    ['server', { server: {} }],
    ['server', { server: null }],
    ['listen', { listen: 'no' }],
    ['listen', { listen: true, server }],
    ['address', { address: 'b:1' }],
    ['tls', { tls: null }],
    ['tls', { tls: {} }],
    ['tls', { tls: { key: 'key' } }],
    ['tls.ca', { tls: { key: 'key', cert: 'cert', requestCert: true } }],
  ])('names the invalid option %s', (name, options) => {
    const make = (): unknown => new HttpTransport(options as HttpTransportOptions);
    const start = new RegExp(`^${name.replace('.', '\\.')}(?:: | must )`);
    expect(make).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(start) }),
    );
  });

  test('does not reveal an invalid secret', () => {
    expect(() => new HttpTransport({ secret: 'hunter2' })).not.toThrow(/hunter2/);
  });
});
