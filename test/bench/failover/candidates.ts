import { findKubernetes, Kubernetes } from '../../support/servers/kubernetes.js';
import { findMongo, ReplicaSet } from '../../support/servers/mongo.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { REDIS, Server } from '../../support/servers/server.js';
import type { Candidate } from './candidate.js';
import { EtcdServers } from './etcd-servers.js';
import { Processes, program, type Service } from './processes.js';

/** The timings used by every compared system whose timings are configurable. */
const SLOW = { heartbeatMs: 100, leaderTimeoutMs: 1_000 };
const LEASE_MS = 1_000;

/** Returns all candidates, with their files in `directory`. */
export function candidates(directory: string): readonly Candidate[] {
  const raftbeat = { program: program('raftbeat'), directory, resigns: true };
  const release = { ...SLOW, releaseOnDisconnect: true };
  const websocket = { transport: 'websocket' };
  const liferaft = { heartbeat: '100 ms', 'election min': '500 ms', 'election max': '1000 ms' };
  const byRedis = { timeoutMs: LEASE_MS, directory, options: { leaseMs: LEASE_MS }, service: redis };
  const byPostgres = { timeoutMs: LEASE_MS, directory, service: postgres, resigns: true };
  return [
    new Processes({ ...raftbeat, name: 'raftbeat', timeoutMs: 1_000, options: SLOW }),
    new Processes({ ...raftbeat, name: 'raftbeat, lan', timeoutMs: 500, options: { preset: 'lan' } }),
    new Processes({ ...raftbeat, name: 'raftbeat, release', timeoutMs: 1_000, options: release }),
    new Processes({
      ...raftbeat,
      name: 'raftbeat, websocket',
      timeoutMs: 1_000,
      options: { ...SLOW, ...websocket },
    }),
    new Processes({
      ...raftbeat,
      name: 'raftbeat, websocket, lan',
      timeoutMs: 500,
      options: { preset: 'lan', ...websocket },
    }),
    new Processes({
      ...raftbeat,
      name: 'raftbeat, websocket, release',
      timeoutMs: 1_000,
      options: { ...release, ...websocket },
    }),
    new EtcdServers(`${directory}/servers`),
    new Processes({
      name: 'etcd3 Election',
      timeoutMs: 1_000,
      program: program('etcd-election'),
      directory,
      options: { ttlSeconds: 1 },
      service: () => etcd(`${directory}/election`),
      resigns: true,
    }),
    new Processes({
      name: 'liferaft',
      timeoutMs: 500,
      program: program('liferaft'),
      directory,
      options: liferaft,
    }),
    new Processes({ ...byRedis, name: 'redlock', program: program('redlock') }),
    new Processes({ ...byRedis, name: 'safe-redis-leader', program: program('safe-redis') }),
    ...Object.entries({ PostgreSQL: postgres, Kubernetes: kubernetes, MongoDB: mongo }).map(
      ([name, service]) =>
        new Processes({
          ...byPostgres,
          service,
          name: `Replica, ${name}`,
          program: program('replica'),
          options: { leaderTimeoutMs: LEASE_MS },
        }),
    ),
    new Processes({ ...byPostgres, name: 'advisory lock, PostgreSQL', program: program('advisory-lock') }),
  ];
}

async function postgres(): Promise<Service> {
  const { url, end } = await startPostgres('fsync=on');
  return { options: { url }, end };
}

async function kubernetes(): Promise<Service> {
  const cluster = await Kubernetes.start((await findKubernetes()) as string);
  return { options: { url: (await cluster.account()).url }, end: () => cluster.end() };
}

async function mongo(): Promise<Service> {
  const set = await ReplicaSet.start((await findMongo()) as string);
  return { options: { url: set.url }, end: () => set.end() };
}

async function redis(): Promise<Service> {
  const server = await Server.start(REDIS);
  return { options: { port: server.port }, end: () => server.end() };
}

async function etcd(directory: string): Promise<Service> {
  const servers = new EtcdServers(directory);
  await servers.start();
  return { options: { hosts: servers.clients }, end: () => servers.end() };
}
