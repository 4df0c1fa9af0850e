// `mongo-topology.ts` reads Mongoose's internals. If they change, a standalone server silently gets majority
// writes, which it can lose in a crash. Only `run.ts` installs Mongoose, and runs this file.
import { createRequire } from 'node:module';
import type { CommandStartedEvent, MongoClient } from 'mongodb';
import { inMongo, type MongoCollection } from 'raftbeat/replicas';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import type { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

/** Mongoose is not a development dependency, so its own types are not available. */
interface Connection {
  collection(name: string): MongoCollection;
  openUri(uri: string, options: object): Promise<unknown>;
  getClient(): MongoClient;
  once(event: 'connected', listener: () => void): void;
  close(): Promise<void>;
}

const mongoose: { createConnection(): Connection } = createRequire(import.meta.url)('mongoose');
const bin = await findMongo();
const call = () => ({ signal: AbortSignal.timeout(60_000), timeoutMs: 60_000 });
const JOURNALED = { w: 1, j: true };

describe.skipIf(bin === null)("on a single mongod, a swap through Mongoose's collection is journaled", () => {
  let directory: string;
  let removeDirectory: () => Promise<void>;
  let server: Server;
  beforeAll(async () => {
    [directory, removeDirectory] = await makeDirectory();
    server = await startMongod(bin!, directory);
  });
  afterAll(async () => {
    await server.end();
    await removeDirectory();
  });

  function newConnection(): Connection {
    const connection = mongoose.createConnection();
    cleanups.push(() => connection.close());
    return connection;
  }

  /** Opens the connection, and returns a list that collects the write concerns of its new client. */
  async function open(connection: Connection): Promise<readonly unknown[]> {
    const sent: unknown[] = [];
    const collect = ({ command }: CommandStartedEvent) =>
      command['writeConcern'] && sent.push(command['writeConcern']);
    connection.once('connected', () => connection.getClient().on('commandStarted', collect));
    await connection.openUri(`mongodb://${server.address}/test`, { monitorCommands: true });
    return sent;
  }

  test('if Mongoose is connected', async () => {
    const connection = newConnection();
    const sent = await open(connection);
    const record = inMongo(connection.collection('raftbeat'), 'connected');
    expect(await record.swap(null, 'a', call())).toBe(true);
    expect(await record.swap('a', 'b', call())).toBe(true);
    expect(sent).toEqual([JOURNALED, JOURNALED]);
  });

  test('if it begins before Mongoose connects', async () => {
    const connection = newConnection();
    const swapped = inMongo(connection.collection('raftbeat'), 'early').swap(null, 'a', call());
    const sent = await open(connection);
    expect(await swapped).toBe(true);
    expect(sent).toEqual([JOURNALED]);
  });

  test('after the connection is closed and opened again', async () => {
    const connection = newConnection();
    await open(connection);
    const record = inMongo(connection.collection('raftbeat'), 'reopened');
    await record.swap(null, 'a', call());
    await connection.close();
    const sent = await open(connection);
    expect(await record.swap('a', 'b', call())).toBe(true);
    expect(sent).toEqual([JOURNALED]);
  });
});
