/** Runs a three-member etcd cluster with default timings, and its load generator. */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { serve } from '../../support/worker.ts';
import { etcdUrls, startEtcd, statusOf } from '../etcd.ts';
import { type Load, load, type Order, VALUE_BYTES } from './load.ts';

const MEMBERS = 3;
const POLL_MS = 50;

const [directory = ''] = process.argv.slice(2);
const value = 'x'.repeat(VALUE_BYTES);
const members: ChildProcess[] = [];
let addresses: readonly string[] = [];
let client: Etcd3 | null = null;

const calls = {
  /** Resolves when a write has succeeded. */
  start: async () => {
    const { clients, peers } = await etcdUrls(MEMBERS);
    for (const at of clients.keys()) members.push(startMember(at, clients, peers));
    addresses = clients;
    await connect(addresses);
  },
  /** Kills a follower. The client then uses only the other members, so that no write has to be retried. */
  killFollower: async () => {
    const statuses = await Promise.all(addresses.map(statusOf));
    const at = statuses.findIndex((status) => status !== null && status.id !== status.leader);
    const follower = members[at];
    if (follower === undefined) throw new Error('no etcd follower responded');
    follower.removeAllListeners('exit').kill('SIGKILL');
    await connect(addresses.toSpliced(at, 1));
  },
  load: async (order: Order): Promise<Load> => load(async (key) => open().put(key).value(value), order),
};

export type EtcdCalls = typeof calls;
serve(calls, directory);
process.once('exit', () => {
  for (const member of members) member.kill('SIGKILL');
});

function startMember(at: number, clients: readonly string[], peers: readonly string[]): ChildProcess {
  const member = startEtcd(directory, at, clients, peers);
  member.once('exit', (code, signal) => {
    console.error(`etcd ended: ${signal ?? code}`);
    process.exit(1);
  });
  return member;
}

async function connect(hosts: readonly string[]): Promise<void> {
  client?.close();
  client = new Etcd3({ hosts: [...hosts] });
  while (!(await put('ready'))) await delay(POLL_MS);
}

function open(): Etcd3 {
  if (client === null) throw new Error('not started');
  return client;
}

async function put(key: string): Promise<boolean> {
  return open()
    .put(key)
    .value(value)
    .then(
      () => true,
      () => false,
    );
}
