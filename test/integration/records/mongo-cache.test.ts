import { type CollationOptions, MongoClient, type MongoClientOptions } from 'mongodb';
import { inMongo } from 'raftbeat/replicas';
import { beforeAll, describe, expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { command, findMongo, startMongod } from '../../support/servers/mongo.ts';
import type { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const bin = await findMongo();
const call = () => ({ signal: AbortSignal.timeout(60_000), timeoutMs: 60_000 });
const long = (text: string): string => `$名😀\0${text}`.repeat(300);

describe.skipIf(bin === null)('a MongoDB server', () => {
  let server: Server;
  beforeAll(async () => {
    const [directory, remove] = await makeDirectory();
    server = await startMongod(bin!, directory, '--setParameter=enableTestCommands=1');
    return () => server.end().then(remove);
  });

  /** Returns a record whose long value is cached. */
  async function open(options: MongoClientOptions = {}, collation?: CollationOptions) {
    const client = new MongoClient(`mongodb://${server.address}/test`, { ...options, monitorCommands: true });
    cleanups.push(() => client.close());
    const collection = await client
      .db()
      .createCollection<{ _id: string }>(crypto.randomUUID(), { ...(collation && { collation }) });
    const [record, peer] = [inMongo(collection, 'billing'), inMongo(collection, 'billing')];
    let sent = 0;
    client.on('commandSucceeded', ({ reply }) => {
      if (Object(reply).cursor?.firstBatch[0]?.value !== undefined) sent++;
    });
    /** Expects five reads to return `value`, and returns how often the server sent it. */
    const poll = async (value: string | null): Promise<number> => {
      sent = 0;
      for (let at = 0; at < 5; at++) expect(await record.read(call())).toBe(value);
      return sent;
    };
    await peer.swap(null, long('a'), call());
    await poll(long('a'));
    return { collection, record, peer, poll };
  }

  test.each<[string, MongoClientOptions, CollationOptions?]>([
    ['default options', {}],
    ['the strict Stable API', { serverApi: { version: '1', strict: true, deprecationErrors: true } }],
    ['64-bit integers as bigint', { useBigInt64: true }],
    ['unpromoted values', { promoteValues: false, promoteLongs: false }],
    ['a collation that ignores case and spaces', {}, { locale: 'en', strength: 1, alternate: 'shifted' }],
  ])('sends each long value once, with %s', async (_, options, collation) => {
    const { peer, poll } = await open(options, collation);
    let value = long('a');
    expect(await poll(value)).toBe(0);
    for (const next of ['A', 'A ', 'á', 'a'].map(long)) {
      expect(await peer.swap(value, next, call())).toBe(true);
      value = next;
      expect(await poll(value)).toBe(1);
    }
  });

  test('reports a cached value that was removed, and a document that was deleted', async () => {
    const { collection, record, poll } = await open();
    await collection.updateOne({}, { $unset: { value: '' } });
    await expect(record.read(call())).rejects.toMatchObject({ code: 'STORE_MISMATCH' });
    await collection.deleteOne({});
    expect(await poll(null)).toBe(0);
  });

  test.each([
    ['InvalidPipelineOperator', 168],
    ['MaxTimeMSExpired', 50],
  ])('that answers %s once gets two plain reads', async (_, errorCode) => {
    const { poll } = await open();
    const data = { failCommands: ['find'], errorCode };
    await command(server, { configureFailPoint: 'failCommand', mode: { times: 1 }, data });
    expect([await poll(long('a')), await poll(long('a'))]).toEqual([2, 0]);
  });
});
