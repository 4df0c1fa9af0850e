import { type Collection, MongoClient } from 'mongodb';
import { inMongo, type MongoCollection } from 'raftbeat/replicas';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { command, findMongo, startMongod } from '../../support/servers/mongo.ts';
import type { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const bin = await findMongo();
const call = (timeoutMs = 60_000) => ({ signal: AbortSignal.timeout(timeoutMs), timeoutMs });

/** Has the shape of Mongoose's `connection.collection()`, which queues calls until it has connected. */
function likeMongoose(client: MongoClient): MongoCollection {
  const wrapper = { conn: {}, collection: null as Collection | null };
  const queued =
    (method: keyof MongoCollection) =>
    async (...args: unknown[]) => {
      wrapper.collection ??= (await client.connect()).db().collection('raftbeat');
      return Reflect.apply(wrapper.collection[method], wrapper.collection, args);
    };
  const [findOne, insertOne, updateOne] = [queued('findOne'), queued('insertOne'), queued('updateOne')];
  return Object.assign(wrapper, { findOne, insertOne, updateOne });
}

describe.skipIf(bin === null)('with the record in a single mongod,', () => {
  let directory: string;
  let removeDirectory: () => Promise<void>;
  let server: Server;
  beforeEach(async () => {
    [directory, removeDirectory] = await makeDirectory();
  });
  afterEach(async () => {
    await server.end();
    await removeDirectory();
  });

  /** Returns a client that has not connected yet. */
  function newClient(query = '', credentials = ''): MongoClient {
    const client = new MongoClient(`mongodb://${credentials}${server.address}/test?${query}`, {
      monitorCommands: true,
      serverSelectionTimeoutMS: 20_000,
    });
    cleanups.push(() => client.close());
    return client;
  }
  const open = (client: MongoClient, name: string) => inMongo(client.db().collection('raftbeat'), name);

  function writeConcerns(client: MongoClient): readonly unknown[] {
    const sent: unknown[] = [];
    client.on(
      'commandStarted',
      ({ command }) => command['writeConcern'] && sent.push(command['writeConcern']),
    );
    return sent;
  }

  test('every acknowledged swap survives kill -9, from the first write of a client on', async () => {
    // Only a write that asks for it flushes the journal within the longest interval.
    server = await startMongod(bin!, directory, '--journalCommitInterval=500');
    const reconnecting = open(newClient(), 'counter');
    const records = [
      reconnecting,
      reconnecting,
      open(newClient('journal=false&w=0'), 'counter'),
      open(newClient('directConnection=true'), 'counter'),
      inMongo(likeMongoose(newClient()), 'counter'),
    ];
    let value: string | null = null;
    for (const [at, record] of records.entries()) {
      expect(await record.swap(value, `${at}`, call())).toBe(true);
      await server.restart();
      value = await open(newClient(), 'counter').read(call());
      expect(value).toBe(`${at}`);
    }
  });

  test('a swap is not acknowledged while the disk is stalled', async () => {
    server = await startMongod(bin!, directory, '--setParameter=enableTestCommands=1');
    const record = open(await newClient().connect(), 'billing');
    await record.swap(null, 'a', call());
    const stall = (mode: string) =>
      command(server, { configureFailPoint: 'pauseJournalFlusherBeforeFlush', mode });
    await stall('alwaysOn');
    await expect(record.swap('a', 'b', call(1_000))).rejects.toThrow(/time/i);
    await stall('off');
    expect(await record.swap('b', 'c', call())).toBe(true);
  });

  test('a user with only find, insert and update gets journaled writes', async () => {
    server = await startMongod(bin!, directory, '--auth');
    await command(server, { createUser: 'admin', pwd: 'right', roles: ['root'] });
    const db = newClient('authSource=admin', 'admin:right@').db();
    const resource = { db: 'test', collection: 'raftbeat' };
    const privileges = [{ resource, actions: ['find', 'insert', 'update'] }];
    await db.command({ createRole: 'raftbeat', privileges, roles: [] });
    await db.command({ createUser: 'billing', pwd: 'right', roles: ['raftbeat'] });
    const client = newClient('', 'billing:right@');
    const [sent, record] = [writeConcerns(client), open(client, 'billing')];
    expect([await record.swap(null, 'a', call()), await record.swap('a', 'b', call())]).toEqual([true, true]);
    expect(sent).toEqual(Array(2).fill({ w: 1, j: true }));
  });

  test('a direct connection to a replica set member keeps the majority', async () => {
    server = await startMongod(bin!, directory, '--replSet=test');
    await command(server, { replSetInitiate: { _id: 'test', members: [{ _id: 0, host: server.address }] } });
    await expect.poll(async () => (await command(server, { hello: 1 }))['isWritablePrimary']).toBe(true);
    const client = newClient('directConnection=true');
    const [sent, record] = [writeConcerns(client), open(client, 'billing')];
    expect([await record.swap(null, 'a', call()), await record.swap('a', 'b', call())]).toEqual([true, true]);
    expect(sent).toEqual(Array(2).fill({ w: 'majority' }));
  });
});
