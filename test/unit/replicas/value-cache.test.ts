import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { ValueCache } from '../../../src/replicas/value-cache.ts';

const [A, B] = ['名'.repeat(1_001), 'b'.repeat(1_001)];
const UNSUPPORTED = new Error('no such function');

/** A server with one row. `sent` lists the values that it has sent, and `digests` counts the comparisons. */
function rowWith(value: string | null) {
  const cache = new ValueCache((error) => error === UNSUPPORTED);
  const row = {
    value,
    cache,
    sent: [] as string[],
    digests: 0,
    failure: (_digest?: string): Error | null => null,
    read: () =>
      cache.read(async (digest) => {
        if (digest !== undefined) row.digests++;
        const failure = row.failure(digest);
        if (failure !== null) throw failure;
        if (row.value === null) return undefined;
        if (digest === createHash('sha256').update(Buffer.from(row.value)).digest('hex'))
          return { value: null };
        row.sent.push(row.value);
        return { value: row.value };
      }),
  };
  return row;
}

test('a value is fetched only when it has changed, and a missing row is not an unchanged one', async () => {
  const row = rowWith(null);
  for (const value of [null, A, A, B, B, null, null, B, '', A]) {
    row.value = value;
    expect(await row.read()).toBe(value);
  }
  expect(row.sent).toEqual([A, B, '', A]);
});

test('a value that this process stored is not fetched', async () => {
  const row = rowWith(A);
  row.cache.remember(A);
  expect([await row.read(), row.sent]).toEqual([A, []]);
});

test('a value of up to 1,000 characters is fetched without a digest', async () => {
  const row = rowWith(B.slice(1));
  expect([await row.read(), await row.read(), row.digests]).toEqual([row.value, row.value, 0]);
});

test('an unchanged value is the one that was known when the query was sent', async () => {
  const row = rowWith(A);
  await row.read();
  const read = row.read();
  row.cache.remember(B);
  expect(await read).toBe(A);
});

test('a server that rejects the digest gets plain reads, and another try after 1,000 of them', async () => {
  const row = rowWith(A);
  await row.read();
  row.failure = (digest) => (digest === undefined ? null : UNSUPPORTED);
  for (let count = 0; count <= 1_000; count++) expect(await row.read()).toBe(A);
  expect([row.digests, row.sent.length]).toEqual([1, 1_002]);
  row.failure = () => null;
  expect([await row.read(), await row.read(), row.digests, row.sent.length]).toEqual([A, A, 3, 1_002]);
});

test.each([
  ['an outage', (digest?: string) => (digest === undefined ? null : new Error('ECONNRESET'))],
  ['an error that the plain read gets too', () => UNSUPPORTED],
])('%s fails the read, and does not turn off digests', async (_, failure) => {
  const row = rowWith(A);
  await row.read();
  row.failure = failure;
  await expect(row.read()).rejects.toThrow();
  row.failure = () => null;
  expect([await row.read(), row.sent]).toEqual([A, [A]]);
});
