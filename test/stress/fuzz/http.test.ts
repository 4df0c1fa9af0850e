import * as fc from 'fast-check';
import { HttpTransport } from 'raftbeat/http';
import { afterEach, describe, expect, test } from 'vitest';
import { AUTH_HEADER, HttpAuth, signableRead } from '../../../src/transports/http/auth.ts';
import { heapBytes } from '../../support/heap.ts';
import { freeAddress } from '../../support/ports.ts';
import { startNodeUnderTest } from '../security/node-under-test.ts';
import { anyJson, FUZZ, prototypes } from './hostile.ts';
import { exchange, post, type RawResponse, responses } from './raw.ts';
import { type Attack, attack, BODY_LIMIT, pieces, TYPE } from './requests.ts';

const SECRET = 'a secret of some length';
/**
 * Half the usual number of runs, because each attack needs its own connection, and many stay open until the
 * client times out.
 */
const ATTACKS = Math.ceil(FUZZ.numRuns / 2);
/** Concurrent connections. */
const CONCURRENCY = 16;

const uncaught: unknown[] = [];
const onUncaught = (error: unknown): void => {
  uncaught.push(error);
};
process.on('unhandledRejection', onUncaught).on('uncaughtException', onUncaught);

afterEach(() => {
  expect(uncaught.splice(0)).toEqual([]);
});

/** Starts the node under test. The senders in the generated messages are not members of its cluster. */
async function target(secret?: string) {
  const options = { bodyLimitBytes: BODY_LIMIT, ...(secret === undefined ? {} : { secret }) };
  return startNodeUnderTest(await freeAddress(), new HttpTransport(options));
}

/** The acceptable error codes. */
const CODES: ReadonlySet<string> = new Set([
  ...[
    'BAD_REQUEST',
    'UNSUPPORTED',
    'TOO_LARGE',
    'UNAUTHORIZED',
    'UNKNOWN_PEER',
    'DUPLICATE_PEER',
    'INVALID_STATE',
    'OUT_OF_DATE',
  ],
  ...['REFUSED_TRANSFER', 'NOT_A_VOTER', 'BUSY', 'UNREACHABLE'],
]);

/**
 * Checks a response's status or error code. Node's HTTP server rejects some requests itself, with an empty or
 * non-JSON body.
 */
function expectAcceptable({ status, head, body }: RawResponse): void {
  if (!/content-type: application\//i.test(head)) {
    expect([100, 400, 408, 413, 417, 431, 505]).toContain(status);
    return;
  }
  if (body === '') return;
  const reply = JSON.parse(body) as { readonly code?: string };
  if (reply.code !== undefined) expect(CODES).toContain(reply.code);
}

async function expectServed(ip: string): Promise<void> {
  // A node without a secret ignores the signature.
  const { header } = new HttpAuth(SECRET, 30_000).sign(signableRead('/raft/peer'));
  const head = `GET /raft/peer HTTP/1.1\r\nhost: x\r\n${AUTH_HEADER}: ${header}\r\nconnection: close\r\n\r\n`;
  const answer = await exchange(ip, [head]);
  expect(responses(answer.text)).toMatchObject([{ status: 200 }]);
}

/** Generates `count` values. The same seed yields the same values. */
function sampleOf<T>(arbitrary: fc.Arbitrary<T>, count: number, seed = FUZZ.seed): Promise<T[]> {
  return fc.sample(arbitrary, { numRuns: count, seed });
}

async function inBatches<T>(all: readonly T[], run: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += CONCURRENCY) {
    await Promise.all(all.slice(at, at + CONCURRENCY).map(run));
  }
}

async function send(ip: string, one: Attack): Promise<void> {
  const { text } = await exchange(ip, pieces(one), { ends: one.ends, gapMs: one.cuts.length > 0 ? 2 : 0 });
  try {
    for (const response of responses(text, /^HEAD /.test(one.bytes.toString('latin1'))))
      expectAcceptable(response);
  } catch (cause) {
    const what = `${one.name}, ends ${one.ends}: ${JSON.stringify(one.bytes.toString('latin1').slice(0, 300))}`;
    throw new Error(`${what} got ${JSON.stringify(text.slice(0, 300))}`, { cause });
  }
}

describe.each([
  ['without a secret', undefined],
  ['with a secret', SECRET],
])(`HttpTransport %s (seed ${FUZZ.seed})`, (_, secret) => {
  test('rejects arbitrary bytes without side effects, and serves the next request', async () => {
    const { ip, captureState } = await target(secret);
    const before = { peer: captureState(), prototypes: prototypes() };
    await inBatches(await sampleOf(attack, ATTACKS), async (one) => {
      await send(ip, one);
    });
    expect({ peer: captureState(), prototypes: prototypes() }).toEqual(before);
    await expectServed(ip);
  });

  test('keeps serving other clients while slow clients are connected', async () => {
    const { ip, captureState } = await target(secret);
    const before = captureState();
    const slow = (await sampleOf(attack, 20, FUZZ.seed + 1)).map(async ({ bytes }) => {
      const drips = [...bytes.subarray(0, 60)].map((byte) => Buffer.from([byte]));
      await exchange(ip, drips, { ends: false, gapMs: 5 });
    });
    for (let count = 0; count < 10; count++) await expectServed(ip);
    await Promise.all(slow);
    await expectServed(ip);
    expect(captureState()).toEqual(before);
  });
});

test('HttpTransport rejects requests that were replayed or tampered with', async () => {
  const { ip, captureState } = await target(SECRET);
  const auth = new HttpAuth(SECRET, 30_000);
  const before = captureState();
  const signed = (body: Buffer, to = ip): Buffer => {
    const { header } = auth.sign({ method: 'POST', path: '/raft/peer', to, body });
    const headers = { 'content-type': TYPE, [AUTH_HEADER]: header, 'content-length': String(body.length) };
    return post('/raft/peer', headers, body);
  };
  const statusOf = async (bytes: Buffer): Promise<number | undefined> =>
    responses((await exchange(ip, [bytes])).text)[0]?.status;
  const good = signed(Buffer.from('{"type":"peer"}'));
  expect(await statusOf(good)).toBe(200);
  expect(await statusOf(good)).toBe(401);
  expect(await statusOf(signed(Buffer.from('{"type":"peer"}'), 'm:1'))).toBe(401);
  const flips = await sampleOf(
    fc.tuple(fc.nat(), fc.integer({ min: 1, max: 255 })),
    Math.min(FUZZ.numRuns, 200),
  );
  await inBatches(flips, async ([place, mask]) => {
    const body = Buffer.from('{"type":"peer","id":12345}');
    const bytes = signed(body);
    const at = bytes.length - 1 - (place % body.length);
    bytes[at] = (bytes[at] ?? 0) ^ mask;
    expect(await statusOf(bytes)).toBe(401);
  });
  const bodies = (await sampleOf(anyJson, Math.min(FUZZ.numRuns, 200))).map((value) => JSON.stringify(value));
  await inBatches(bodies, async (text) => {
    for (const response of responses((await exchange(ip, [signed(Buffer.from(text))])).text)) {
      expectAcceptable(response);
    }
  });
  expect(captureState()).toEqual(before);
  await expectServed(ip);
});

test('the memory use of HttpTransport stays bounded over many requests', async () => {
  const { ip } = await target();
  const attacks = (await sampleOf(attack, 200, FUZZ.seed + 2)).filter(({ ends }) => ends);
  const round = (): Promise<void> => inBatches(attacks, (one) => send(ip, { ...one, cuts: [] }));
  await round();
  const before = heapBytes();
  for (let count = 0; count < 8; count++) await round();
  expect(heapBytes() / before).toBeLessThan(1.2);
});
