import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { MemoryNetwork, MemoryStore } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { afterEach, expect, test, vi } from 'vitest';
import { readSettings } from '../../../src/env/settings.ts';

const SECRET = 'the new secret of a cluster';
const pem = (name: string) => readFileSync(new URL(`../../support/fixtures/tls/${name}`, import.meta.url));
const MUTUAL_TLS = { key: pem('server.key'), cert: pem('server.crt'), ca: pem('ca.crt'), requestCert: true };

afterEach(() => void vi.unstubAllEnvs());

/** Creates a node without starting it. */
function create(env: Record<string, string>, options: Parameters<typeof fromEnv>[0]) {
  vi.unstubAllEnvs();
  for (const [name, value] of Object.entries(env)) vi.stubEnv(`RAFTBEAT_${name}`, value);
  return fromEnv({ store: new MemoryStore(), ...options });
}

const REMOTE = { MEMBERS: 'a:1,b:1', ADDRESS: 'a:1' };
const NAMED = { MEMBERS: 'a,b', ADDRESS: 'a' };
const address = (id: string) => `${id}:1`;

test.each([
  ['an http.address function', NAMED, { address }],
  ['a shared server', REMOTE, { server: createServer() }],
  ['TLS without client certificates', REMOTE, { tls: { ...MUTUAL_TLS, requestCert: false } }],
  ['TLS that accepts any certificate', REMOTE, { tls: { ...MUTUAL_TLS, rejectUnauthorized: false } }],
  ['TLS options that a shared server ignores', REMOTE, { server: createServer(), tls: MUTUAL_TLS }],
  ['a public http.bind', { MEMBERS: '127.0.0.1:1' }, { bind: { host: '::' } }],
])('fromEnv requires a secret if the configuration includes %s', (_, env, http) => {
  expect(() => create(env, { http })).toThrow(/^RAFTBEAT_SECRET is required because/);
  expect(() => create({ ...env, SECRET }, { http })).not.toThrow();
  expect(() => create(env, { http: { ...http, secret: SECRET } })).not.toThrow();
});

test.each([
  ['"b" is not a loopback address', { MEMBERS: '127.0.0.1:1,b:1', ADDRESS: '127.0.0.1:1' }, {}],
  ['http.address may return any address', NAMED, { address }],
])('fromEnv explains that a secret is required because %s', (reason, env, http) => {
  expect(() => create(env, { http })).toThrow(`RAFTBEAT_SECRET is required because ${reason}.`);
});

test('fromEnv requires no secret if the node listens on loopback, even if http.address is a function', () => {
  expect(create({ ...NAMED, BIND: '127.0.0.1' }, { http: { address } }).ip).toBe('a');
});

test.each([
  ['2', ["ignoring RAFTBEAT_BIND because the node shares the application's server"]],
  ['', []],
])(
  'with `http.server`, fromEnv warns about RAFTBEAT_BIND only if the variable is set (value: %j)',
  (RAFTBEAT_BIND, messages) => {
    const env = { RAFTBEAT_MEMBERS: '127.0.0.1:1', RAFTBEAT_BIND };
    const { warnings } = readSettings(env, { http: { server: createServer() } });
    expect(warnings.map(({ message }) => message)).toEqual(messages);
  },
);

test('fromEnv requires no secret with mutual TLS', () => {
  expect(create(REMOTE, { http: { tls: MUTUAL_TLS } }).ip).toBe('a:1');
});

test.each([
  [{ http: true }, /^http: expected an object/],
  [{ http: null }, /^http: expected an object/],
  [{ http: {}, transport: new MemoryNetwork().transport() }, /^http: .*transport/],
  [{ http: { listen: false } }, /^http.listen: .*http.server/],
  [{ http: { path: 'raft' } }, /^path: /],
  [{ tls: MUTUAL_TLS }, /^tls: .*http: \{ tls }/],
  [{ server: null }, /^server: .*http: \{ server }/],
])('the error from fromEnv names the invalid or misplaced HTTP option (case %#)', (options, message) => {
  expect(() => create({ ...REMOTE, SECRET }, options as never)).toThrow(message);
});

test.each([null, 'a:1'])('fromEnv rejects %j in place of an options object', (options) => {
  expect(() => fromEnv(options as never)).toThrow(/^options: /);
});
