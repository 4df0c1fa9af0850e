import { homedir, hostname } from 'node:os';
import { resolve } from 'node:path';
import { MemoryNetwork, MemoryStore } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { resolveBind } from '../../../src/env/address.ts';
import { readSettings } from '../../../src/env/settings.ts';
import { ignoredVariables } from '../../../src/env/variables.ts';
import { resolveOptions } from '../../../src/node/options.ts';

const RAFTBEAT_SECRET = 'a secret of some length';
const CLUSTER = { RAFTBEAT_MEMBERS: 'a:1,b:1,c:1', RAFTBEAT_ADDRESS: 'b:1', RAFTBEAT_SECRET };
const read = (env: object, given = {}) => resolveOptions(readSettings({ ...env }, given).options);

afterEach(() => void vi.unstubAllEnvs());

test('fromEnv defaults to HTTP, a file store, a 5 s timeout and graceful shutdown', () => {
  expect(read({ ...CLUSTER, RAFTBEAT_TIMEOUT_MS: '' }, { preset: undefined })).toMatchObject({
    ip: 'b:1',
    members: ['a:1', 'b:1', 'c:1'],
    transport: expect.any(HttpTransport),
    store: { path: resolve('.raftbeat/raft-b_1') },
    timing: { leaderTimeoutMs: 5_000 },
    stopOnSignals: ['SIGTERM', 'SIGINT'],
  });
});

test('fromEnv reads RAFTBEAT_DATA_DIR and RAFTBEAT_TIMEOUT_MS', () => {
  expect(read({ ...CLUSTER, RAFTBEAT_DATA_DIR: ' "my data"\n', RAFTBEAT_TIMEOUT_MS: '2s' })).toMatchObject({
    store: { path: resolve('my data/raft-b_1') },
    timing: { leaderTimeoutMs: 2_000 },
  });
});

test('fromEnv expands ~ in the data directory', () => {
  expect(read({ RAFTBEAT_DATA_DIR: '~/data' }).store).toMatchObject({
    path: resolve(homedir(), 'data/raft-local'),
  });
});

test.each([
  ['~', homedir()],
  ['/data~/raft', '/data~/raft'],
  ['" /data "', '/data'],
  ["/bob's/jobs'", "/bob's/jobs'"],
  ["'a'/data", "'a'/data"],
])('fromEnv resolves RAFTBEAT_DATA_DIR=%s to the right directory', (RAFTBEAT_DATA_DIR, directory) => {
  expect(read({ RAFTBEAT_DATA_DIR }).store).toMatchObject({ path: resolve(directory, 'raft-local') });
});

test('the `leaderTimeoutMs` option overrides RAFTBEAT_TIMEOUT_MS', () => {
  expect(read({ RAFTBEAT_TIMEOUT_MS: '9000' }, { leaderTimeoutMs: 700 }).timing.leaderTimeoutMs).toBe(700);
});

test.each([
  ['development', {}],
  ['test', {}],
  ['test', { registry: true }],
])('without members, fromEnv creates a single node and warns (NODE_ENV: %s, options: %j)', (name, given) => {
  vi.stubEnv('NODE_ENV', name);
  const { options, warnings } = readSettings({}, given);
  expect([options.members, warnings.map(({ code }) => code)]).toEqual([['local'], ['NO_MEMBERS']]);
});

test('the warning and the error about missing members say how to load a .env file', () => {
  const remedy = /process\.env.*--env-file=\.env/;
  expect(readSettings({}, {}).warnings[0]?.message).toMatch(remedy);
  vi.stubEnv('NODE_ENV', undefined);
  expect(() => readSettings({}, {})).toThrow(remedy);
});

test.each([{}, { RAFTBEAT_ADDRESS: 'local' }])('the member local opens no port (environment: %j)', (env) => {
  const { options } = readSettings({ RAFTBEAT_MEMBERS: 'local', ...env }, {});
  expect([options.ip, options.members, options.transport]).toEqual(['local', ['local'], undefined]);
});

test.each([{ ip: 'laptop' }, { ip: 'laptop', members: ['laptop'] }])(
  'fromEnv opens no port for a single node (options: %j)',
  (given) => {
    expect(read({}, given)).toMatchObject({ ip: 'laptop', members: ['laptop'] });
    expect(readSettings({}, given).options.transport).toBeUndefined();
  },
);

test.each([
  ['ip', { ip: 'b' }],
  ['members', { members: ['a', 'b:1'] }],
])(
  'when an invalid `%s` option overrides an environment variable, the error names the option',
  (name, given) => {
    expect(() => read(CLUSTER, given)).toThrow(new RegExp(`^${name}\\b`));
  },
);

test('options passed to fromEnv override the environment', () => {
  const given = {
    ip: 'x',
    members: ['x', 'y'],
    transport: new MemoryNetwork().transport(),
    store: new MemoryStore(),
  };
  const env = { ...CLUSTER, RAFTBEAT_SECRET: 'short', RAFTBEAT_TIMEOUT_MS: '9000' };
  const options = read(env, { ...given, preset: 'lan', stopOnSignals: false });
  expect(options).toMatchObject({
    ip: 'x',
    members: ['x', 'y'],
    stopOnSignals: [],
    timing: { leaderTimeoutMs: 500 },
  });
  expect(options.store).toBe(given.store);
  expect(options.transport).toBe(given.transport);
});

test.each([
  ['app-10.app:1,app-1.app:1', { HOSTNAME: 'app-1' }, 'app-1.app:1'],
  ['a:1\\r\\nb:1', { HOSTNAME: 'b' }, 'b:1'],
  ['a:1,b:1', { HOSTNAME: 'B.example.com' }, 'b:1'],
  [`other.invalid:1,${hostname()}:1`, { HOSTNAME: '0.0.0.0' }, `${hostname()}:1`],
  ['127.0.0.1:1,127.0.0.1:2', { NODE_APP_INSTANCE: '1' }, '127.0.0.1:2'],
  ['localhost:1,other.invalid:1', {}, 'localhost:1'],
  ['a:1,a:2,b:1,b:2', { HOSTNAME: 'b', NODE_APP_INSTANCE: '1' }, 'b:2'],
  ['a:1,b:1', { HOSTNAME: 'b', NODE_APP_INSTANCE: '0' }, 'b:1'],
  ['a:1,b:1', { HOSTNAME: 'a', RAFTBEAT_ADDRESS: 'b' }, 'b:1'],
  ['http://a:1/,http://b:1', { RAFTBEAT_ADDRESS: '"http://B:1/",' }, 'b:1'],
])('a node finds its own address in the member list %s (environment: %j)', (RAFTBEAT_MEMBERS, env, ip) => {
  expect(read({ RAFTBEAT_MEMBERS, RAFTBEAT_SECRET, ...env }).ip).toBe(ip);
});

test.each([
  ['RAFTBEAT_MEMBERS', { RAFTBEAT_MEMBERS: '[{}]' }],
  ['RAFTBEAT_ADDRESS', { RAFTBEAT_ADDRESS: 'billing' }],
  ['RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_MEMBERS: 'b:1,local' }],
  ['RAFTBEAT_ADDRESS is set', { ...CLUSTER, RAFTBEAT_MEMBERS: 'local' }],
  ['RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_MEMBERS: 'a,b:1' }],
  ['RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_MEMBERS: 'b:1,B:1' }],
  ['RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_MEMBERS: 'b:1,$(PEER):1' }],
  ['RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_MEMBERS: 'b:1,node2=c:1' }],
  ['RAFTBEAT_ADDRESS', { ...CLUSTER, RAFTBEAT_ADDRESS: 'b:2' }],
  ['RAFTBEAT_ADDRESS', { ...CLUSTER, RAFTBEAT_ADDRESS: '', NODE_APP_INSTANCE: '0' }],
  ['RAFTBEAT_ADDRESS', { RAFTBEAT_MEMBERS: '127.0.0.1:1,127.0.0.1:2' }],
  ['NODE_APP_INSTANCE', { RAFTBEAT_MEMBERS: '127.0.0.1:1,127.0.0.1:2', NODE_APP_INSTANCE: '2' }],
  ['RAFTBEAT_SECRET', { ...CLUSTER, RAFTBEAT_SECRET: '' }],
  ['RAFTBEAT_SECRET', { RAFTBEAT_ADDRESS: '127.0.0.1:1', RAFTBEAT_BIND: '0.0.0.0' }],
  ['RAFTBEAT_BIND', { ...CLUSTER, RAFTBEAT_BIND: 'b:70000' }],
  ['RAFTBEAT_TIMEOUT_MS', { RAFTBEAT_TIMEOUT_MS: '10.000' }],
  ['RAFTBEAT_TIMEOUT_MS', { RAFTBEAT_TIMEOUT_MS: '5' }],
])('fromEnv throws an error that mentions %s when the environment is %j', (name, env) => {
  expect(() => read(env)).toThrow(
    expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringContaining(name) }),
  );
});

test.each([
  ['RAFTBEAT_ADDRESS ("d:1") is not in RAFTBEAT_MEMBERS', { ...CLUSTER, RAFTBEAT_ADDRESS: 'd:1' }],
  ['this host', { RAFTBEAT_MEMBERS: 'other.invalid:1' }],
  ['several of RAFTBEAT_MEMBERS', { RAFTBEAT_MEMBERS: '127.0.0.1:1,127.0.0.1:2', NODE_APP_INSTANCE: ' ' }],
])('when fromEnv cannot determine the address of this node, the error contains "%s"', (reason, env) => {
  expect(() => read(env)).toThrow(reason);
});

test('a node needs RAFTBEAT_ADDRESS to join a running cluster that has the registry enabled', () => {
  expect(() => read({ RAFTBEAT_MEMBERS: '[]' }, { registry: true })).toThrow(/^RAFTBEAT_ADDRESS is required/);
});

test('with the registry enabled, a node joins a running cluster as an observer if the member list is []', () => {
  vi.stubEnv('NODE_ENV', 'production');
  const env = { ...CLUSTER, RAFTBEAT_MEMBERS: '[]', RAFTBEAT_DATA_DIR: '/var/lib/billing' };
  expect(read(env, { registry: true }).members).toEqual([{ ip: 'b:1', observer: true }]);
});

test.each([
  ['billing-0', undefined, '::', 1],
  ['localhost', undefined, 'localhost', 1],
  ['192.0.2.1', undefined, '192.0.2.1', 1],
  ['192.0.2.1', '0.0.0.0', '0.0.0.0', 1],
  ['192.0.2.1', '0.0.0.0:2', '0.0.0.0', 2],
  ['192.0.2.1', '::', '::', 1],
  ['192.0.2.1', '[::]', '::', 1],
  ['192.0.2.1', '[::]:2', '::', 2],
  ['192.0.2.1', '::1', '::1', 1],
  ['billing-0', ':2', '::', 2],
  ['127.0.0.1', '2', '127.0.0.1', 2],
  ['127.0.0.1', '7002', '127.0.0.1', 7_002],
])(
  'with the address %s:1 and RAFTBEAT_BIND=%s, a node listens on host %s, port %d',
  (own, bind, host, port) => {
    expect(resolveBind({ host: own, port: 1 }, bind)).toEqual({ host, port });
  },
);

test.each([
  ['RAFTBEAT_ADRESS', 'mean RAFTBEAT_ADDRESS'],
  ['RAFTBEAT_TIMEOUT', 'mean RAFTBEAT_TIMEOUT_MS'],
  ['RAFTBEAT_DATA', 'mean RAFTBEAT_DATA_DIR'],
  ['raftbeat_datadir', 'mean RAFTBEAT_DATA_DIR'],
  ['RAFTBEAT_PORT', 'RAFTBEAT_BIND'],
])('fromEnv warns about the unknown variable %s, and suggests the right name', (name, hint) => {
  const message = expect.stringMatching(`${name}.*${hint}`);
  expect(ignoredVariables({ ...CLUSTER, [name]: 'x' })).toEqual([{ code: 'UNKNOWN_OPTION', message }]);
});

test("fromEnv does not warn about the dashboard's token", () => {
  expect(ignoredVariables({ RAFTBEAT_UI_TOKEN: 'x' })).toEqual([]);
});

test('fromEnv does not warn about variables that Kubernetes sets for a Service', () => {
  expect(
    ignoredVariables({ RAFTBEAT_SERVICE_HOST: 'x', RAFTBEAT_PORT: 'x', RAFTBEAT_PORT_7001_TCP: 'x' }),
  ).toEqual([]);
});

describe.each(['development', 'production'])('in %s', (NODE_ENV) => {
  test.each([
    ['a=http://10.0.0.1:7001,b=http://10.0.0.2:7001', '10.0.0.1:7001'],
    ['a=http://other.invalid:7001', ''],
    ['https://10.0.0.1:7001', '10.0.0.1:7001'],
    ['10.0.0.1,10.0.0.2', '10.0.0.1:7001'],
  ])(
    'the error about the member list %s does not blame the address',
    (RAFTBEAT_MEMBERS, RAFTBEAT_ADDRESS) => {
      vi.stubEnv('NODE_ENV', NODE_ENV);
      const env = { ...CLUSTER, RAFTBEAT_MEMBERS, RAFTBEAT_ADDRESS, RAFTBEAT_DATA_DIR: '/var/lib/billing' };
      expect(() => read(env)).toThrow(/^RAFTBEAT_MEMBERS: expected host:port(?!.*RAFTBEAT_ADDRESS)/);
    },
  );
});
