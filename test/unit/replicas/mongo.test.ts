// The integration tests use a real replica set. These tests use a fake collection to check the requests and
// the handling of replies.
import { inMongo } from 'raftbeat/replicas';
import { expect, test, vi } from 'vitest';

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
