import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Document, MongoClient } from 'mongodb';
import { condaPrograms } from '../conda.ts';
import { until } from '../runs.ts';
import { Server } from './server.ts';

export const findMongo = (): Promise<string | null> => condaPrograms('mongodb', 'mongodb=8');

/** Starts one mongod on loopback. */
export function startMongod(bin: string, directory: string, ...args: readonly string[]): Promise<Server> {
  const data = mkdtempSync(join(directory, 'data-'));
  return Server.start({
    name: join(bin, 'mongod'),
    args: (port) => [
      `--port=${port}`,
      '--bind_ip=127.0.0.1',
      '--nounixsocket',
      `--dbpath=${data}`,
      '--wiredTigerCacheSizeGB=0.25',
      ...args,
    ],
  });
}

/** Runs an administrative command on one server, whether it is the primary or a secondary. */
export async function command({ address }: Server, document: Document): Promise<Document> {
  const client = new MongoClient(`mongodb://${address}/?directConnection=true&serverSelectionTimeoutMS=2000`);
  try {
    return await client.db('admin').command(document);
  } finally {
    await client.close();
  }
}

/** A replica set of three members. */
export class ReplicaSet {
  readonly directory = mkdtempSync(join(tmpdir(), 'raftbeat-mongodb-'));
  readonly members: Server[] = [];

  static async start(bin: string): Promise<ReplicaSet> {
    const set = new ReplicaSet();
    const args = ['--replSet=test', '--setParameter=enableTestCommands=1'];
    for (let count = 0; count < 3; count++) set.members.push(await startMongod(bin, set.directory, ...args));
    const members = set.members.map(({ address }, _id) => ({ _id, host: address }));
    const settings = { electionTimeoutMillis: 3_000, heartbeatIntervalMillis: 500 };
    await command(set.members[0]!, { replSetInitiate: { _id: 'test', members, settings } });
    await set.primary();
    return set;
  }

  /**
   * The connection string. Its write concern and read preference are unsafe on purpose, to test that
   * `inMongo` overrides them.
   */
  get url(): string {
    const hosts = this.members.map(({ address }) => address);
    return `mongodb://${hosts}/test?replicaSet=test&w=1&readPreference=secondaryPreferred`;
  }

  primary(): Promise<Server> {
    return until(
      async () => {
        const replies = await Promise.all(
          this.members.map((member) => command(member, { hello: 1 }).catch(() => null)),
        );
        return this.members.find((_, at) => replies[at]?.['isWritablePrimary']) ?? null;
      },
      () => 'a primary',
    );
  }

  async end(): Promise<void> {
    await Promise.all(this.members.map((member) => member.end()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** A sharded cluster: a router, a config server and two shards. Each replica set has one member. */
export class ShardedCluster {
  readonly #directory = mkdtempSync(join(tmpdir(), 'raftbeat-mongodb-'));
  readonly #servers: Server[] = [];
  url = '';

  static async start(bin: string): Promise<ShardedCluster> {
    const cluster = new ShardedCluster();
    const [config, ...shards] = await Promise.all([
      cluster.#startSet(bin, 'config', '--configsvr'),
      cluster.#startSet(bin, 'one', '--shardsvr'),
      cluster.#startSet(bin, 'two', '--shardsvr'),
    ]);
    const router = await Server.start({
      name: join(bin, 'mongos'),
      args: (port) => [`--port=${port}`, '--bind_ip=127.0.0.1', '--nounixsocket', `--configdb=${config}`],
    });
    cluster.#servers.push(router);
    await router.waitUntilReady(() => command(router, { ping: 1 }));
    for (const addShard of shards) await command(router, { addShard });
    cluster.url = `mongodb://${router.address}/test`;
    return cluster;
  }

  async end(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.end()));
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Returns the replica set's address, as `name/host:port`. */
  async #startSet(bin: string, name: string, role: string): Promise<string> {
    const member = await startMongod(bin, this.#directory, role, `--replSet=${name}`);
    this.#servers.push(member);
    await member.waitUntilReady(() => command(member, { ping: 1 }));
    await command(member, { replSetInitiate: { _id: name, members: [{ _id: 0, host: member.address }] } });
    return `${name}/${member.address}`;
  }
}
