// The integration tests use a real replica set. These tests use a fake collection to check the requests and
// the handling of replies.
import { inMongo } from 'raftbeat/replicas';
import { describe, expect, type Mock, test, vi } from 'vitest';

const call = { signal: new AbortController().signal };

function fake() {
  const collection = { findOne: vi.fn(), insertOne: vi.fn(), updateOne: vi.fn() };
  return { ...collection, record: inMongo(collection, 'billing') };
}

// Every later release must be able to read a document of this shape.
test('the MongoDB adapter writes with majority write concern and reads from the primary', async () => {
  const { record, findOne, insertOne, updateOne } = fake();
  findOne.mockResolvedValueOnce(null).mockResolvedValue({ _id: 'billing', value: 'a' });
  updateOne.mockResolvedValueOnce({ matchedCount: 1 }).mockResolvedValue({ matchedCount: 0 });
  const limited = { ...call, timeoutMs: 2.5 };
  expect([await record.read(call), await record.read(call)]).toEqual([null, 'a']);
  expect(await record.swap(null, 'a', call)).toBe(true);
  expect([await record.swap('a', 'b', limited), await record.swap('a', 'b', limited)]).toEqual([true, false]);
  const decoding = { raw: false, promoteValues: true };
  const [writeConcern, collation] = [{ w: 'majority' }, { locale: 'simple' }];
  expect(findOne.mock.lastCall).toStrictEqual([
    { _id: 'billing' },
    { ...decoding, readPreference: 'primary', readConcern: { level: 'majority' } },
  ]);
  expect(insertOne.mock.lastCall).toStrictEqual([
    { _id: 'billing', value: 'a' },
    { ...decoding, writeConcern },
  ]);
  expect(updateOne.mock.lastCall).toStrictEqual([
    { _id: 'billing', value: 'a' },
    { $set: { value: 'b' } },
    { ...decoding, writeConcern, collation, maxTimeMS: 3, socketTimeoutMS: 3 },
  ]);
});

test.each([
  [{ code: 11_000, keyPattern: { _id: 1 } }, false],
  [{ code: 11_000 }, false],
  [{ code: 11_000, keyPattern: { email: 1 } }, 'STORE_FAILED'],
  [{ code: 13 }, 'STORE_FAILED'],
  [{ code: 18 }, 'STORE_FAILED'],
  [{ code: 121 }, 'STORE_FAILED'],
  [{ name: 'MongoTopologyClosedError' }, 'STORE_FAILED'],
  [{ code: 189 }, 189],
])(
  'when a MongoDB insert fails with %j, the result or error code of swap() is %s',
  async (error, outcome) => {
    const { record, insertOne } = fake();
    insertOne.mockRejectedValue(error);
    expect(await record.swap(null, 'a', call).catch(({ code }) => code)).toBe(outcome);
  },
);

test('read() rejects a MongoDB document whose value is not a string', async () => {
  const { record, findOne } = fake();
  findOne.mockResolvedValue({ _id: 'billing', value: 7 });
  await expect(record.read(call)).rejects.toMatchObject({ code: 'STORE_MISMATCH' });
  await expect(record.read(call)).rejects.toThrow('"billing" holds other data');
});

test('read() rejects a MongoDB document whose `_id` differs in case from the requested name', async () => {
  const { record, findOne } = fake();
  findOne.mockResolvedValue({ _id: 'Billing', value: 'a' });
  await expect(record.read(call)).rejects.toThrow(/"billing" has the same _id as "Billing"/);
});

test('a dedicated MongoDB connection checks the update privilege on every read until one check succeeds', async () => {
  const { record, findOne, updateOne } = fake();
  findOne.mockResolvedValue(null);
  updateOne.mockRejectedValueOnce({ code: 13 }).mockResolvedValue({ matchedCount: 0 });
  const dedicated = record.dedicated!();
  await expect(dedicated.read(call)).rejects.toMatchObject({ code: 'STORE_FAILED' });
  expect([await dedicated.read(call), await dedicated.read(call)]).toEqual([null, null]);
  expect(updateOne).toHaveBeenCalledTimes(2);
  expect(updateOne.mock.lastCall?.slice(0, 2)).toEqual([
    { _id: 'billing', value: '' },
    { $set: { value: '' } },
  ]);
});

test.each([
  [{ name: 'MongoTopologyClosedError' }, 'call `await client.connect()` before start()'],
  [Object.assign(new Error('not authorized'), { code: 13 }), 'not authorized'],
])('the MongoDB adapter wraps the driver error %j in an error with an explanation', async (cause, text) => {
  const { record, findOne } = fake();
  findOne.mockRejectedValue(cause);
  await expect(record.read(call)).rejects.toMatchObject({ message: expect.stringContaining(text), cause });
});

test('an aborted call rejects even if the MongoDB driver never answers', async () => {
  const { record, updateOne } = fake();
  updateOne.mockReturnValue(new Promise(() => {}));
  const controller = new AbortController();
  const swapped = record.swap('a', 'b', controller);
  controller.abort(new Error('gave up'));
  await expect(swapped).rejects.toThrow('gave up');
});

test.each([
  ['a connection string', 'mongodb://user:password@db'],
  ['a database', { collection() {} }],
  ['a Mongoose model', Object.assign(() => {}, fake())],
  ['null', null],
])(
  'the MongoDB adapter rejects %s as the collection, without showing the value in the error',
  (_, collection) => {
    expect(() => inMongo(collection as never, 'billing')).toThrow(
      /^collection must be a Collection(?!.*password)/,
    );
  },
);

test.each(['', { $ne: null }])('the MongoDB adapter rejects the name %j', (name) => {
  expect(() => inMongo(fake(), name as never)).toThrow(/^name: /);
});

const serverError = (code: number | undefined, message: string) =>
  Object.assign(new Error(message), { code });

test.each([
  ['user is not allowed to do action [update] on [billing.raftbeat]', 'STORE_FAILED'],
  ['bad auth : Authentication failed.', 'STORE_FAILED'],
  ['you are over your space quota, using 513 MB of 512 MB', 8_000],
])('when Atlas answers %j with code 8000, the error code of swap() is %s', async (message, code) => {
  const { record, updateOne } = fake();
  updateOne.mockRejectedValue(serverError(8_000, message));
  await expect(record.swap('a', 'b', call)).rejects.toMatchObject({
    code,
    message: expect.stringContaining(message),
  });
});

test('a network error that mentions authentication is passed on as an outage', async () => {
  const { record, updateOne } = fake();
  const error = serverError(undefined, 'Socks5 Authentication failed');
  updateOne.mockRejectedValue(error);
  await expect(record.swap('a', 'b', call)).rejects.toBe(error);
});

describe('the collation of a swap', () => {
  const sent = ({ mock }: Mock) => mock.calls.map(([, , options]) => 'collation' in options);

  test.each([
    [303, 'option collation is currently not supported.'],
    [115, "BSON field 'update.updates.collation' is not yet supported"],
    [238, 'support for field "collation" is not implemented yet'],
    [8_000, 'collation not allowed in this atlas tier'],
    [undefined, 'Server version 3.2.0 does not support collations'],
  ])('is omitted once the server has answered %s: %s', async (code, message) => {
    const { record, updateOne } = fake();
    updateOne.mockRejectedValueOnce(serverError(code, message));
    updateOne.mockResolvedValueOnce({ matchedCount: 1 }).mockResolvedValue({ matchedCount: 0 });
    expect([await record.swap('a', 'b', call), await record.swap('a', 'b', call)]).toEqual([true, false]);
    expect(sent(updateOne)).toEqual([true, false, false]);
    expect(updateOne.mock.lastCall).toMatchObject([
      { _id: 'billing', value: 'a' },
      { $set: { value: 'b' } },
      { writeConcern: { w: 'majority' } },
    ]);
  });

  test.each([
    [303, 'Feature not supported: hint'],
    [13, 'not authorized on support to execute command { update: "raftbeat", collation: {} }'],
    [8_000, 'user is not allowed to do action [update] on [billing.collation]'],
    [50, 'operation exceeded time limit: { collation: {} }'],
  ])('is kept after the server has answered %s: %s', async (code, message) => {
    const { record, updateOne } = fake();
    updateOne.mockRejectedValueOnce(serverError(code, message)).mockResolvedValue({ matchedCount: 1 });
    await expect(record.swap('a', 'b', call)).rejects.toThrow(message);
    expect(await record.swap('a', 'b', call)).toBe(true);
    expect(sent(updateOne)).toEqual([true, true]);
  });
});

describe('the write concern', () => {
  const [MAJORITY, JOURNALED] = [{ w: 'majority' }, { w: 1, j: true }];
  const topologyOf = (type: string, server: string) => ({
    description: { type, servers: new Map([['db:27017', { type: server }]]) },
  });
  const STANDALONE = topologyOf('Single', 'Standalone');
  const concerns = ({ mock }: Mock) => mock.calls.map((args) => args.at(-1).writeConcern);

  /** A fake collection with the driver's fields. `wrap` decides where its client is. */
  function on(topology?: object, wrap = (client: object): object => ({ client })) {
    const { findOne, insertOne, updateOne } = fake();
    updateOne.mockResolvedValue({ matchedCount: 1 });
    const client = { db() {}, topology };
    const collection = { findOne, insertOne, updateOne, ...wrap(client) };
    return { ...collection, client, collection, record: inMongo(collection, 'billing') };
  }

  test.each([
    ['Single', 'Standalone', JOURNALED],
    ['Single', 'RSPrimary', MAJORITY],
    ['Single', 'Mongos', MAJORITY],
    ['ReplicaSetNoPrimary', 'Unknown', MAJORITY],
    ['LoadBalanced', 'LoadBalancer', MAJORITY],
  ])('in a %s topology with a %s server is %j', async (type, server, concern) => {
    const { record, findOne, insertOne, updateOne } = on(topologyOf(type, server));
    await record.swap(null, 'a', call);
    await record.swap('a', 'b', call);
    expect([...concerns(insertOne), ...concerns(updateOne)]).toEqual([concern, concern]);
    expect(findOne).not.toHaveBeenCalled();
  });

  test.each<[string, object, (client: object) => object]>([
    ['driver 4', JOURNALED, (client) => ({ s: { db: { s: { client } } } })],
    ['Mongoose', JOURNALED, (client) => ({ conn: {}, collection: { client } })],
    ['a wrapper with a client of its own', JOURNALED, (client) => ({ client: {}, collection: { client } })],
    ['a wrapper that hides the client', MAJORITY, () => ({ collection: null })],
    [
      'a driver with other internals',
      MAJORITY,
      () => ({ client: on({ description: { type: 'Single' } }).client }),
    ],
  ])('on a standalone server through %s is %j', async (_, concern, wrap) => {
    const { record, findOne, updateOne } = on(STANDALONE, wrap);
    expect(await record.swap('a', 'b', call)).toBe(true);
    expect([concerns(updateOne), findOne.mock.calls]).toEqual([[concern], []]);
  });

  test.each([undefined, topologyOf('Unknown', 'Unknown'), topologyOf('Single', 'Unknown')])(
    'is chosen after a read has connected the driver (topology: %j)',
    async (topology) => {
      const { record, client, findOne, updateOne } = on(topology);
      await record.swap('a', 'b', call);
      findOne.mockImplementation(async () => Object.assign(client, { topology: STANDALONE }));
      await record.swap('b', 'c', call);
      expect(concerns(updateOne)).toEqual([MAJORITY, JOURNALED]);
    },
  );

  test('is chosen after a read has waited for Mongoose to connect', async () => {
    const { record, client, collection, findOne, insertOne } = on(STANDALONE, () => ({
      conn: {},
      collection: null,
    }));
    findOne.mockImplementation(async () => Object.assign(collection, { collection: { client } }));
    await record.swap(null, 'a', call);
    expect(concerns(insertOne)).toEqual([JOURNALED]);
  });

  test('follows a standalone server that restarts as a replica set member', async () => {
    const { record, client, updateOne } = on(STANDALONE);
    await record.swap('a', 'b', call);
    client.topology = topologyOf('Single', 'RSPrimary');
    await record.swap('b', 'c', call);
    expect(concerns(updateOne)).toEqual([JOURNALED, MAJORITY]);
  });

  test('omits the journal only for a write whose server has none', async () => {
    const { record, updateOne } = on(STANDALONE);
    const noJournal = serverError(2, "cannot use 'j' option when a host does not have journaling enabled");
    updateOne.mockRejectedValueOnce(serverError(50, 'timed out')).mockRejectedValueOnce(noJournal);
    await expect(record.swap('a', 'b', call)).rejects.toThrow('timed out');
    expect([await record.swap('a', 'b', call), await record.swap('b', 'c', call)]).toEqual([true, true]);
    expect(concerns(updateOne)).toEqual([JOURNALED, JOURNALED, MAJORITY, JOURNALED]);
  });
});
