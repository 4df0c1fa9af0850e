// Checks statements of docs/mongodb.md with replicas on virtual time, and a fake collection.
import { inMongo, Replica } from 'raftbeat/replicas';
import { describe, expect, test } from 'vitest';
import { World } from '../../support/virtual/time.ts';

const call = { signal: new AbortController().signal };
const serverError = (code: number, message: string) => Object.assign(new Error(message), { code });

interface Document {
  readonly _id: string;
  readonly value: string;
}

interface WriteOptions {
  readonly writeConcern?: object;
  readonly collation?: object;
}

/** A collection in memory that checks the user's actions. */
class FakeCollection {
  readonly world = new World();
  readonly documents = new Map<string, Document>();
  readonly writes: WriteOptions[] = [];
  actions = ['find', 'insert', 'update'];
  /** Runs before each operation, and can delay or fail it. */
  before: (action: string, options: WriteOptions) => unknown = () => {};

  async findOne({ _id }: Document, options: WriteOptions) {
    await this.#begin('find', options);
    return this.documents.get(_id) ?? null;
  }

  async insertOne(document: Document, options: WriteOptions) {
    await this.#begin('insert', options);
    if (this.documents.has(document._id)) throw serverError(11_000, 'duplicate key');
    this.documents.set(document._id, document);
  }

  async updateOne({ _id, value }: Document, { $set }: { $set: { value: string } }, options: WriteOptions) {
    await this.#begin('update', options);
    if (this.documents.get(_id)?.value !== value) return { matchedCount: 0 };
    this.documents.set(_id, { _id, ...$set });
    return { matchedCount: 1 };
  }

  async #begin(action: string, options: WriteOptions): Promise<void> {
    if (action !== 'find') this.writes.push(options);
    await this.before(action, options);
    if (!this.actions.includes(action)) throw serverError(13, `not authorized to ${action}`);
  }
}

async function start(
  collection: FakeCollection,
  leaderTimeoutMs = 30_000,
  record = inMongo(collection, 'billing'),
) {
  const replica = new Replica({ record, clock: collection.world.host(), leaderTimeoutMs });
  await collection.world.settle(replica.on('warning', () => {}).start(), 0);
  return replica;
}

async function elect(collection: FakeCollection) {
  const leader = await start(collection);
  expect(await collection.world.until(() => leader.isLeader(), 60_000)).toBe(true);
  return leader;
}

test.each(['find', 'insert', 'update'])('without the `%s` action, start() rejects', async (action) => {
  const collection = new FakeCollection();
  collection.actions = collection.actions.filter((other) => other !== action);
  await expect(start(collection)).rejects.toMatchObject({ code: 'STORE_FAILED' });
});

test('each replica on a record checks the `update` action for itself', async () => {
  const collection = new FakeCollection();
  const record = inMongo(collection, 'billing');
  await start(collection, 1_000, record);
  collection.actions = ['find'];
  await expect(start(collection, 1_000, record)).rejects.toMatchObject({ code: 'STORE_FAILED' });
});

test('the `insert` action is not needed once the document exists', async () => {
  const collection = new FakeCollection();
  await collection.world.settle((await start(collection)).stop(), 0);
  collection.actions = ['find', 'update'];
  await elect(collection);
  expect([...collection.documents.values()]).toEqual([{ _id: 'billing', value: expect.any(String) }]);
});

describe.each(['wait for a primary', 'fail at once'])('while operations %s,', (kind) => {
  function outage(collection: FakeCollection, ms: number): Promise<void> {
    const end = new Promise<void>((resume) => collection.world.host().setTimer(resume, ms));
    collection.before = () =>
      kind === 'fail at once' ? Promise.reject(serverError(10_107, 'not primary')) : end;
    void end.then(() => Object.assign(collection, { before() {} }));
    return collection.world.advance(ms);
  }

  test.each([0, 3_000, 5_999])(
    'a timeout of 30 s keeps the term through a failover of 12 s that begins %d ms into the term',
    async (afterMs) => {
      const collection = new FakeCollection();
      const leader = await elect(collection);
      const token = leader.fencingToken;
      await collection.world.advance(afterMs);
      await outage(collection, 12_000);
      await collection.world.advance(30_000);
      expect(leader.fencingToken).toBe(token);
    },
  );

  test('there is no leader after one timeout, until the outage ends', async () => {
    const collection = new FakeCollection();
    const leader = await elect(collection);
    await outage(collection, 30_000);
    expect(leader.isLeader()).toBe(false);
    expect(await collection.world.until(() => leader.isLeader(), 60_000)).toBe(true);
  });
});

describe('records in one process', () => {
  const onServer = (type: string) => ({
    client: { db() {}, topology: { description: { type: 'Single', servers: new Map([['db', { type }]]) } } },
  });

  test('have one document for each name and collection', async () => {
    const [first, second] = [new FakeCollection(), new FakeCollection()];
    const records = [inMongo(first, 'a'), inMongo(first, 'b'), inMongo(second, 'a')];
    for (const [at, record] of records.entries()) await record.swap(null, `${at}`, call);
    expect(await Promise.all(records.map((record) => record.read(call)))).toEqual(['0', '1', '2']);
  });

  test('choose the collation and the write concern for their own server', async () => {
    const limited = Object.assign(new FakeCollection(), onServer('Standalone'));
    const full = Object.assign(new FakeCollection(), onServer('RSPrimary'));
    limited.before = (_, { collation }) =>
      collation && Promise.reject(serverError(303, 'collation is not supported'));
    for (const collection of [limited, full]) await inMongo(collection, 'billing').swap('a', 'b', call);
    expect(
      [limited, full].map(({ writes }) => [writes.at(-1)?.writeConcern, writes.at(-1)?.collation]),
    ).toEqual([
      [{ w: 1, j: true }, undefined],
      [{ w: 'majority' }, { locale: 'simple' }],
    ]);
  });

  test("follow Mongoose's collection to the client that it has after a reconnect", async () => {
    const wrapper = Object.assign(new FakeCollection(), { conn: {}, collection: onServer('Standalone') });
    const record = inMongo(wrapper, 'billing');
    await record.swap(null, 'a', call);
    wrapper.collection = onServer('RSPrimary');
    await record.swap('a', 'b', call);
    expect(wrapper.writes.map(({ writeConcern }) => writeConcern)).toEqual([
      { w: 1, j: true },
      { w: 'majority' },
    ]);
  });
});
