// `mongo-cache.test.ts` in the integration tests checks that a real server evaluates these projections alike.
import { createHash } from 'node:crypto';
import { inMongo } from 'raftbeat/replicas';
import { expect, test } from 'vitest';

const call = { signal: new AbortController().signal };
const [A, B] = ['名'.repeat(1_001), 'b'.repeat(1_001)];

/** A collection with one document, whose value is deleted by setting it to undefined. */
class Server {
  readonly record = inMongo(this, 'billing');
  /** For each `findOne`, whether it had a projection. */
  readonly projected: boolean[] = [];
  readonly sent: unknown[] = [];
  value: unknown = A;
  hash = (value: unknown): bigint | null =>
    createHash('sha256').update(JSON.stringify(value)).digest().readBigInt64LE();
  failure = (_isProjected: boolean): Error | null => null;

  async findOne(_: object, { projection }: { projection?: Record<string, unknown> }) {
    this.projected.push(projection !== undefined);
    const failure = this.failure(projection !== undefined);
    if (failure !== null) throw failure;
    if (this.value === undefined) return null;
    const fields = Object.entries(projection ?? { value: '$value' });
    const reply = Object.fromEntries(fields.map(([name, expression]) => [name, this.#evaluate(expression)]));
    if (reply['value'] !== undefined) this.sent.push(reply['value']);
    return { _id: 'billing', ...reply };
  }

  async insertOne() {}

  async updateOne({ value }: { value: string }, { $set }: { $set: { value: string } }) {
    if (this.value !== value) return { matchedCount: 0 };
    this.value = $set.value;
    return { matchedCount: 1 };
  }

  /** Reads `count` times, expects the stored value each time, and returns how often the server sent it. */
  async poll(count: number): Promise<number> {
    this.sent.length = this.projected.length = 0;
    for (let at = 0; at < count; at++) expect(await this.record.read(call)).toBe(this.value ?? null);
    return this.sent.length;
  }

  #evaluate(expression: unknown): unknown {
    if (expression === '$value' || expression === 1) return this.value;
    if (expression === '$$REMOVE') return undefined;
    if (typeof expression === 'string') return expression;
    const [[operator, operands]] = Object.entries(expression as object) as [[string, unknown]];
    const [first, second, third] = [operands].flat().map((operand) => this.#evaluate(operand));
    if (operator === '$toHashedIndexKey') return this.hash(first);
    if (operator === '$toString') return first === null ? null : String(first);
    if (operator === '$toLong' && /^-?\d+$/.test(first as string)) return BigInt(first as string);
    if (operator === '$eq') return first === second;
    if (operator === '$cond') return first ? second : third;
    throw new Error(`cannot evaluate ${operator}`);
  }
}

/** Returns a server whose value the record has cached. */
async function cached(): Promise<Server> {
  const server = new Server();
  await server.poll(2);
  return server;
}

test('MongoDB sends a long value twice at first, and then once for each change', async () => {
  const server = new Server();
  expect(await server.poll(5)).toBe(2);
  for (const value of [B, A]) {
    server.value = value;
    expect(await server.poll(5)).toBe(1);
    expect(server.projected).toEqual([true, true, true, true, true]);
  }
});

test('a short value, such as a lease, is read without a projection', async () => {
  const server = new Server();
  server.value = 'a'.repeat(1_000);
  expect(await server.poll(3)).toBe(3);
  expect(server.projected).toEqual([false, false, false]);
});

test('a wrapper that finds no document in a projected reply gets plain reads', async () => {
  const server = await cached();
  const findOne = server.findOne.bind(server);
  server.findOne = (filter, options) =>
    findOne(filter, options).then((document) => (options.projection === undefined ? document : null));
  await server.poll(100);
  expect(server.projected.filter(Boolean).length).toBeLessThan(10);
});

test('a wrapper that fills in a missing value does not change an unchanged one', async () => {
  const server = await cached();
  const findOne = server.findOne.bind(server);
  server.findOne = async (filter, options) => {
    const document = (await findOne(filter, options)) as { _id: string; value?: string };
    return { ...document, value: document.value ?? '' };
  };
  expect(await server.poll(3)).toBe(0);
});

test('a deleted document is not taken for an unchanged one', async () => {
  const server = await cached();
  server.value = undefined;
  expect(await server.record.read(call)).toBeNull();
});

test.each([null, 7])('a value that became %j is not taken for an unchanged one', async (value) => {
  const server = await cached();
  server.value = value;
  await expect(server.record.read(call)).rejects.toMatchObject({ code: 'STORE_MISMATCH' });
});

test('a plain read rejects a document without a value', async () => {
  const collection = { findOne: async () => ({ _id: 'billing' }), insertOne() {}, updateOne() {} };
  await expect(inMongo(collection as never, 'billing').read(call)).rejects.toThrow('holds other data');
});

test('the value of a successful swap is fetched once', async () => {
  const server = await cached();
  expect(await server.record.swap(A, B, call)).toBe(true);
  expect(await server.poll(3)).toBe(1);
});

test('a read returns the value of a swap that failed, but took effect later', async () => {
  const server = await cached();
  server.updateOne = () => Promise.reject(new Error('timed out'));
  await expect(server.record.swap(A, B, call)).rejects.toThrow('timed out');
  expect(await server.record.read(call)).toBe(A);
  server.value = B;
  expect(await server.record.read(call)).toBe(B);
});

test('after a hash collision, a swap overwrites nothing, and the next read returns the stored value', async () => {
  const server = new Server();
  server.hash = () => 1n;
  await server.poll(2);
  server.value = B;
  expect(await server.record.read(call)).toBe(A);
  expect(await server.record.swap(A, 'c', call)).toBe(false);
  expect(await server.record.read(call)).toBe(B);
});

test('a server that returns no hash sends the value each time', async () => {
  const server = new Server();
  server.hash = () => null;
  expect(await server.poll(3)).toBe(3);
  server.value = B;
  expect(await server.poll(3)).toBe(3);
  expect(server.projected).toEqual([true, true, true]);
});

test.each([168, 303, undefined])(
  'a server that rejects the operator with code %s gets plain reads, and up to 1,000 between two tries',
  async (code) => {
    const server = new Server();
    server.failure = (isProjected) => (isProjected ? Object.assign(new Error('no'), { code }) : null);
    expect(await server.poll(3_040)).toBe(3_040);
    const tries = server.projected.flatMap((isProjected, at) => (isProjected ? [at] : []));
    // A try is followed by its own plain repetition.
    const plainReads = tries.slice(1).map((at, before) => at - tries[before]! - 2);
    expect(plainReads).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_000, 1_000]);
  },
);

test('each outage that ends during a read costs only two plain reads', async () => {
  const server = await cached();
  for (let outage = 0; outage < 3; outage++) {
    const failures = [new Error('not primary')];
    server.failure = () => failures.pop() ?? null;
    expect(await server.poll(5)).toBe(2);
  }
});

test('a longer outage fails the reads, and leaves the cache on', async () => {
  const server = await cached();
  server.failure = () => new Error('ECONNRESET');
  for (let at = 0; at < 3; at++) await expect(server.record.read(call)).rejects.toThrow('ECONNRESET');
  server.failure = () => null;
  expect(await server.poll(3)).toBe(0);
});

test('a read that has waited in vain for a server reports that, and does not wait again', async () => {
  const server = await cached();
  const error = Object.assign(new Error('ECONNREFUSED'), { name: 'MongoServerSelectionError' });
  server.failure = (isProjected) => (isProjected ? error : null);
  await expect(server.record.read(call)).rejects.toBe(error);
});

test('a plain read that fails is not repeated', async () => {
  const server = new Server();
  server.failure = () => new Error('not primary');
  await expect(server.record.read(call)).rejects.toThrow('not primary');
  expect(server.projected).toEqual([false]);
});
