// Configuration code passes `undefined` for whatever is not set. That must equal omitting the option, or be reported.
import { Server } from 'node:net';
import { RaftNode, type RaftNodeOptions, type RegistryLimits, type Timing } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import type { RaftHostOptions } from 'raftbeat/host';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { Replica, type ReplicaOptions } from 'raftbeat/replicas';
import type { ScheduleOptions } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { describe, expect, test, vi } from 'vitest';
import { readSettings } from '../../../src/env/settings.ts';
import { resolveHostOptions } from '../../../src/host/host-options.ts';
import { resolveOptions } from '../../../src/node/options.ts';
import { resolveSchedule } from '../../../src/schedule/options.ts';
import { settingsOf } from '../../../src/transports/http/options.ts';
import { cleanups } from '../../support/cleanups.ts';
import { freeAddress } from '../../support/ports.ts';
import { ask, client, member, rejection, SECRET, SNAPSHOT, serve } from '../../support/transports/http.ts';
import { TestStore } from '../../support/virtual/store.ts';
import { World } from '../../support/virtual/time.ts';

/** Fails to compile unless every optional field of `Options` is named. */
const optionsOf =
  <Options>() =>
  <const Names extends readonly string[]>(
    ...names: Names & ([Exclude<Optional<Options>, Names[number]>] extends [never] ? unknown : never)
  ): Names =>
    names;
type Optional<T> = { [Key in keyof T]-?: object extends Pick<T, Key> ? Key : never }[keyof T];

const TIMING = optionsOf<Partial<Timing>>()(
  'heartbeatMs',
  'leaderTimeoutMs',
  'randomMs',
  'staggerMs',
  'requestTimeoutMs',
  'clockDrift',
);
const PROCESS = ['stopOnSignals', 'handoverMs', 'logger', 'clock', 'random'] as const;
const SHARED = [
  ...TIMING,
  ...PROCESS,
  'members',
  'transport',
  'bootstrap',
  'rejoin',
  'store',
  'preset',
] as const;
const NODE = optionsOf<RaftNodeOptions>()(
  ...SHARED,
  'nacosDatums',
  'rules',
  'registry',
  'readmit',
  'requireElectable',
  'sendBeatOnly',
  'releaseOnDisconnect',
);
const HOST = optionsOf<RaftHostOptions>()(...SHARED, 'balance');
const REPLICA = optionsOf<ReplicaOptions>()(
  ...PROCESS,
  'label',
  'priority',
  'mayLead',
  'leaderTimeoutMs',
  'heartbeatMs',
  'clockDrift',
);
const SCHEDULE = optionsOf<ScheduleOptions>()(
  'timeZone',
  'record',
  'maxAttempts',
  'retryDelaysMs',
  'history',
  'catchUp',
  'firstRun',
  'timeoutMs',
  'maxAbandoned',
  'runLeaseMs',
  'signal',
);
const HTTP = optionsOf<HttpTransportOptions>()(
  'path',
  'server',
  'listen',
  'bind',
  'address',
  'secret',
  'unauthenticated',
  'remoteOrders',
  'ui',
  'authWindowMs',
  'bodyLimitBytes',
  'tls',
);
const LIMITS = optionsOf<Partial<RegistryLimits>>()(
  'maxKeyLength',
  'maxValueLength',
  'maxTailSize',
  'maxHistorySize',
  'maxMessageSize',
  'maxDataSize',
);

const ENV = {
  RAFTBEAT_MEMBERS: '127.0.0.1:1,127.0.0.1:2',
  RAFTBEAT_ADDRESS: '127.0.0.1:1',
  RAFTBEAT_TIMEOUT_MS: '777',
};

/** Starts a node from the environment, and returns where it listens and how it warns. */
async function startFromEnv(http: object) {
  const ip = await freeAddress();
  for (const [name, value] of Object.entries({ MEMBERS: ip, ADDRESS: ip, BIND: '127.0.0.1', SECRET }))
    vi.stubEnv(`RAFTBEAT_${name}`, value);
  const { listen } = Server.prototype;
  // Record the address, but never listen beyond loopback.
  const spy = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, at, done) {
    return listen.call(this, { ...at, host: '127.0.0.1' }, done);
  });
  const warnings: string[] = [];
  const raft = fromEnv({ http, store: new TestStore(null, false), stopOnSignals: false });
  cleanups.push(
    () => vi.unstubAllEnvs(),
    () => raft.stop(),
  );
  await raft.on('warning', ({ message }) => warnings.push(message)).start();
  const [{ host, port }] = spy.mock.calls[0]!;
  spy.mockRestore();
  return { host, isOwnPort: ip.endsWith(`:${port}`), warnings };
}

async function replicaAfterElection(options: object) {
  const world = new World();
  const raft = new Replica({ record: new MemoryRecord(), ...options, clock: world.host() });
  await world.settle(raft.elect(), 30_000);
  return [raft.label, raft.metrics().leaderTimeoutMs, Math.round(raft.leaseLeftMs)];
}

const plain = (value: unknown) =>
  JSON.parse(JSON.stringify(value, (_, field) => (typeof field === 'function' ? String(field) : field)));

describe.each<[string, readonly string[], (options: object) => unknown]>([
  ['RaftNode', NODE, (options) => resolveOptions({ ip: 'a', ...options })],
  ['a preset', TIMING, (options) => resolveOptions({ ip: 'a', preset: 'nacos', ...options })],
  [
    'a member',
    ['priority', 'observer'],
    (fields) => new RaftNode({ ip: 'a', members: [{ ip: 'a', ...fields }] }).members,
  ],
  ['RaftHost', HOST, (options) => resolveHostOptions({ ip: 'a', ...options })],
  ['Replica', REPLICA, replicaAfterElection],
  ['schedule', SCHEDULE, (options) => resolveSchedule({ name: 'report', cron: '0 3 * * *', ...options })],
  ['fromEnv', [...NODE, 'ip', 'http'], (options) => resolveOptions(readSettings(ENV, options).options)],
  ['the http option of fromEnv', HTTP.filter((name) => name !== 'listen'), startFromEnv],
  ['HttpTransport', HTTP, (options) => [new HttpTransport(options).maxRequestBytes, settingsOf(options)]],
  ['ui', ['errors', 'controls'], (fields) => settingsOf({ ui: { token: SECRET, ...fields } })],
])('%s', (_, names, resolve) => {
  test.each(names)('treats %s: undefined as omitted', async (name) => {
    expect(plain(await resolve({ [name]: undefined }))).toEqual(plain(await resolve({})));
  });
});

test.each(['requestCert', 'rejectUnauthorized', 'servername', 'pfx'])(
  'with tls.%s: undefined, certificates are still checked',
  async (name) => {
    const { ip } = await serve({ tls: { ...member(), [name]: undefined } });
    expect(await ask(await client({ tls: { ...member(), [name]: undefined } }), ip)).toEqual(SNAPSHOT);
    expect(await rejection(ask(await client({ tls: { [name]: undefined } }), ip))).toMatchObject({
      code: 'UNREACHABLE',
    });
  },
);

test.each(LIMITS)('registry.%s: undefined keeps the default', (name) => {
  const limitsOf = (registry: object) => resolveOptions({ ip: 'a', registry }).registry;
  expect(limitsOf({ [name]: undefined })).toEqual(limitsOf({}));
});

test("bind: {} listens on the node's address", async () => {
  expect(await startFromEnv({ bind: {} })).toEqual({ host: '127.0.0.1', isOwnPort: true, warnings: [] });
});

test.each([
  [{ port: undefined }, /^bind\.port: .*a random port/],
  [{ host: undefined }, /^bind\.host: .*all interfaces/],
  [7002, /^bind: expected an object.*got 7002/],
])('bind: %o is an error', async (bind, message) => {
  await expect(startFromEnv({ bind })).rejects.toThrow(message);
});
