import { findKubernetes, Kubernetes } from '../../support/servers/kubernetes.ts';
import { findMongo, ReplicaSet } from '../../support/servers/mongo.ts';
import { findMysql, type MysqlProduct, startMysql } from '../../support/servers/mysql.ts';
import { startPostgres } from '../../support/servers/postgres.ts';
import { REDIS, Server } from '../../support/servers/server.ts';
import type { Candidate } from './candidate.ts';
import { EtcdServers } from './etcd-servers.ts';
import { Processes, type ProcessesOptions, program, type Service } from './processes.ts';

/** The timings used by every compared system whose timings are configurable. */
const SLOW = { heartbeatMs: 100, leaderTimeoutMs: 1_000 };
const LEASE_MS = 1_000;

/**
 * Returns all candidates, with their files in `directory`. The candidates of one set run at the same time,
 * because they spend most of a trial waiting.
 */
export function candidateSets(directory: string): Readonly<Record<string, readonly Candidate[]>> {
  const create = (name: string, member: string, rest: Partial<ProcessesOptions>): Candidate =>
    new Processes({ name, program: program(member), directory, timeoutMs: LEASE_MS, ...rest });
  const handsOver = { resigns: true, crashes: true };
  const node = (name: string, options: object, timeoutMs: number = LEASE_MS): Candidate =>
    create(`raftbeat, ${name}`, 'raftbeat', {
      ...handsOver,
      timeoutMs,
      options: { ...options, hasJob: true },
    });
  const replica = (name: string, service: () => Promise<Service>): Candidate =>
    create(`raftbeat, replica on ${name}`, 'replica', {
      ...handsOver,
      service,
      options: { leaderTimeoutMs: LEASE_MS },
    });
  const release = { ...SLOW, releaseOnDisconnect: true };
  const websocket = { transport: 'websocket' };
  const liferaft = { heartbeat: '100 ms', 'election min': '500 ms', 'election max': '1000 ms' };
  const byRedis = { options: { leaseMs: LEASE_MS }, service: redis };
  return {
    main: [
      node('HTTP', SLOW),
      replica('PostgreSQL', postgres),
      create('redlock', 'redlock', { ...byRedis, crashes: true }),
      create('PostgreSQL advisory lock', 'advisory-lock', { ...handsOver, service: postgres }),
    ],
    nodes: [
      node('HTTP, lan', { preset: 'lan' }, 500),
      node('HTTP, release', release),
      node('WebSocket', { ...SLOW, ...websocket }),
      node('WebSocket, lan', { preset: 'lan', ...websocket }, 500),
      node('WebSocket, release', { ...release, ...websocket }),
    ],
    replicas: [
      replica('Kubernetes', kubernetes),
      replica('MongoDB', mongo),
      replica('MySQL', mysql),
      create('raftbeat, replica, defaults', 'replica', { ...handsOver, service: postgres, timeoutMs: 5_000 }),
    ],
    rivals: [
      new EtcdServers(`${directory}/servers`),
      create('etcd3 Election', 'etcd-election', {
        options: { ttlSeconds: 1 },
        service: () => etcd(`${directory}/election`),
        resigns: true,
      }),
      create('liferaft', 'liferaft', { timeoutMs: 500, options: liferaft }),
      create('safe-redis-leader', 'safe-redis', byRedis),
    ],
  };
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

async function mysql(): Promise<Service> {
  const { url, end } = await startMysql((await findMysql()) as MysqlProduct);
  return { options: { url }, end };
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
