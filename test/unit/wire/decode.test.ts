import * as fc from 'fast-check';
import { RaftError, type RaftErrorCode } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { MAX_IP_LENGTH } from '../../../src/core/membership.ts';
import { MAX_KEY_LENGTH } from '../../../src/wire/data.ts';
import {
  decodeBeat,
  decodeBeatReply,
  decodePeerReply,
  decodeRequest,
  decodeVote,
  decodeVoteReply,
} from '../../../src/wire/decode.ts';
import { MAX_DATUMS } from '../../../src/wire/nacos.ts';
import { arbitraryPeer, arbitraryRequest, SEED } from '../../support/messages.ts';
import { sweepOr } from '../../support/sweeps.ts';

type Decode = (raw: unknown) => unknown;

/** Returns the error that `decode` throws for `raw`. */
function refusal(decode: Decode, raw: unknown): RaftError {
  try {
    decode(raw);
  } catch (error) {
    expect(error).toBeInstanceOf(RaftError);
    return error as RaftError;
  }
  throw new Error('the value was accepted');
}

const PEER = {
  ip: 'b:1',
  state: 'LEADER',
  term: 3,
  voteFor: 'b:1',
  leaderDueMs: 10.5,
  heartbeatDueMs: 1,
} as const;

const VOTE = { peer: PEER, preVote: true, round: 4, transfer: false, revision: { term: 1, seq: 2 } };
const BEAT = { peer: PEER, datums: [{ key: 'k', timestamp: 1 }], leaderTimeoutMs: 500, sentAt: 12.5 };
const VOTE_REPLY = { ...PEER, granted: true, round: 4, promiseMs: 20 };
const BEAT_REPLY = { ...PEER, requestTerm: 3, sentAt: 12.5 };
const PEER_REPLY = { ...PEER, id: 7, empty: false, promisedMs: 500 };
const REFUSAL = { code: 'OUT_OF_DATE', message: 'over', term: 8 };

interface Shape {
  readonly name: string;
  readonly decode: Decode;
  readonly whole: object;
  readonly code: RaftErrorCode;
  /** The prefix of its field paths. */
  readonly root: string;
}

const SHAPES: readonly Shape[] = [
  {
    name: 'a vote request',
    decode: decodeRequest,
    whole: { type: 'vote', ...VOTE },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: 'a heartbeat request',
    decode: decodeRequest,
    whole: { type: 'beat', ...BEAT },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: 'a leadership transfer request',
    decode: decodeRequest,
    whole: { type: 'transfer', peer: PEER },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: "a request for a peer's state",
    decode: decodeRequest,
    whole: { type: 'peer', id: 7 },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: 'a leader query',
    decode: decodeRequest,
    whole: { type: 'leader' },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: 'a metrics query',
    decode: decodeRequest,
    whole: { type: 'metrics' },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  {
    name: 'a state query',
    decode: decodeRequest,
    whole: { type: 'state' },
    code: 'BAD_REQUEST',
    root: 'request',
  },
  { name: 'a vote', decode: decodeVote, whole: VOTE, code: 'BAD_REQUEST', root: 'vote' },
  { name: 'a heartbeat', decode: decodeBeat, whole: BEAT, code: 'BAD_REQUEST', root: 'beat' },
  { name: 'a vote reply', decode: decodeVoteReply, whole: VOTE_REPLY, code: 'BAD_REPLY', root: 'reply' },
  { name: 'a heartbeat reply', decode: decodeBeatReply, whole: BEAT_REPLY, code: 'BAD_REPLY', root: 'reply' },
  {
    name: "a reply with a peer's state",
    decode: decodePeerReply,
    whole: PEER_REPLY,
    code: 'BAD_REPLY',
    root: 'reply',
  },
];

type Field =
  | { readonly kind: 'integer' | 'boolean' | 'state' | 'ip' | 'object' | 'list' }
  | { readonly kind: 'number'; readonly min: number; readonly max: number }
  | { readonly kind: 'text'; readonly max: number };

const MAX_MS = 2 ** 31 - 1;
const MS: Field = { kind: 'number', min: -MAX_MS, max: MAX_MS };

/** The type and bounds of each field, by the last part of its path. */
const FIELDS: Readonly<Record<string, Field>> = {
  type: { kind: 'text', max: 20 },
  peer: { kind: 'object' },
  revision: { kind: 'object' },
  datums: { kind: 'list' },
  ip: { kind: 'ip' },
  voteFor: { kind: 'ip' },
  state: { kind: 'state' },
  term: { kind: 'integer' },
  seq: { kind: 'integer' },
  round: { kind: 'integer' },
  id: { kind: 'integer' },
  requestTerm: { kind: 'integer' },
  timestamp: { kind: 'integer' },
  preVote: { kind: 'boolean' },
  transfer: { kind: 'boolean' },
  granted: { kind: 'boolean' },
  empty: { kind: 'boolean' },
  leaderDueMs: MS,
  heartbeatDueMs: MS,
  leaderTimeoutMs: { kind: 'number', min: 1, max: MAX_MS },
  promiseMs: { kind: 'number', min: 1, max: MAX_MS },
  promisedMs: { kind: 'number', min: 0, max: MAX_MS },
  sentAt: { kind: 'number', min: -Number.MAX_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER },
  key: { kind: 'text', max: MAX_KEY_LENGTH },
};

/** Fields that may be missing. Null counts as missing. */
const OPTIONAL = new Set([
  'preVote',
  'round',
  'transfer',
  'revision',
  'leaderTimeoutMs',
  'sentAt',
  'id',
  'empty',
  'promiseMs',
  'promisedMs',
  'voteFor',
]);

/** Sample values of each type. A field must reject the samples of every type other than its own. */
const OF_TYPE = {
  text: 'text',
  empty: '',
  number: 1,
  boolean: true,
  object: {},
  list: [],
  bigint: 1n,
  function: () => 1,
  symbol: Symbol('a'),
  date: new Date(0),
};

function wrong(field: Field): readonly unknown[] {
  const { text, empty, number, boolean, object, list, bigint, symbol, date, function: run } = OF_TYPE;
  const rest = [bigint, run, symbol];
  switch (field.kind) {
    case 'integer':
      return [
        text,
        empty,
        '1',
        boolean,
        object,
        list,
        [1],
        date,
        -1,
        1.5,
        2 ** 53,
        -(2 ** 53),
        Number.NaN,
        Number.POSITIVE_INFINITY,
        ...rest,
      ];
    case 'number':
      return [
        text,
        empty,
        '1',
        boolean,
        object,
        list,
        [1],
        date,
        Number.NaN,
        Number.POSITIVE_INFINITY,
        Number.NEGATIVE_INFINITY,
        justAbove(field.max),
        -justAbove(-field.min),
        ...rest,
      ];
    case 'boolean':
      return [text, empty, 'true', 0, number, object, list, date, ...rest];
    case 'state':
      return [text, empty, 'leader', 'LEADER ', number, boolean, object, list, ['LEADER'], date, ...rest];
    case 'ip':
      return [
        empty,
        ' ',
        'a b',
        'a\n',
        '\u0007',
        'x'.repeat(MAX_IP_LENGTH + 1),
        number,
        boolean,
        object,
        list,
        ['a:1'],
        date,
        ...rest,
      ];
    case 'text':
      return ['x'.repeat(field.max + 1), number, boolean, object, list, ['a'], date, ...rest];
    case 'object':
      return [text, empty, number, boolean, list, [{}], ...rest];
    case 'list':
      return [
        text,
        empty,
        number,
        boolean,
        object,
        { length: 0 },
        date,
        Array(MAX_DATUMS + 1).fill({ key: 'k', timestamp: 1 }),
        ...rest,
      ];
  }
}

function right(field: Field): readonly unknown[] {
  switch (field.kind) {
    case 'integer':
      return [0, 1, 2 ** 53 - 1];
    case 'number':
      return [field.min, field.max, field.min + 0.5, 1.25];
    case 'boolean':
      return [true, false];
    case 'state':
      return ['FOLLOWER', 'CANDIDATE', 'LEADER'];
    case 'ip':
      return ['a', '[::1]:80', 'x'.repeat(MAX_IP_LENGTH), '__proto__', 'constructor'];
    case 'text':
      return ['', ' ', '__proto__', 'x'.repeat(field.max)];
    case 'list':
      return [[], Array(MAX_DATUMS).fill({ key: 'k', timestamp: 1 })];
    case 'object':
      return [];
  }
}

function justAbove(value: number): number {
  return value + Math.max(1, Math.abs(value) * Number.EPSILON);
}

/** Returns the paths of all fields in `value`: `peer.term`, `datums[0].key`. */
function pathsIn(value: object, prefix = ''): readonly string[] {
  return Object.entries(value).flatMap(([name, inner]) => {
    const path = Array.isArray(value) ? `${prefix}[${name}]` : prefix === '' ? name : `${prefix}.${name}`;
    const deeper = typeof inner === 'object' && inner !== null ? pathsIn(inner, path) : [];
    return Array.isArray(value) ? deeper : [path, ...deeper];
  });
}

function keysOf(path: string): readonly string[] {
  return path.split(/[.[\]]+/).filter((part) => part !== '');
}

/**
 * Returns a copy of `whole` in which the field at `path` has been changed by the callback `put`. The callback
 * receives the enclosing object and the field's name.
 */
function changed(
  whole: object,
  path: string,
  put: (holder: Record<string, unknown>, key: string) => void,
): object {
  const copy = structuredClone(whole);
  const keys = keysOf(path);
  let holder = copy as Record<string, unknown>;
  for (const key of keys.slice(0, -1)) holder = holder[key] as Record<string, unknown>;
  put(holder, keys.at(-1) as string);
  return copy;
}

/** Returns a copy of `value` with unknown fields in each object. */
function withNoise(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withNoise);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).map(([name, inner]) => [name, withNoise(inner)]);
  return { noise: { term: 99 }, toString: 1, ...Object.fromEntries(fields), more: [1] };
}

const CASES = SHAPES.flatMap((shape) => pathsIn(shape.whole).map((path) => ({ ...shape, path })));

describe.each(CASES)('the field $path of $name', ({ decode, whole, code, root, path }) => {
  const name = keysOf(path).at(-1) as string;
  const field = FIELDS[name];
  if (field === undefined) throw new Error(`no rule for ${path}`);

  test('is named in the error if its value has the wrong type or is out of range', () => {
    for (const value of wrong(field)) {
      const raw = changed(whole, path, (holder, key) => {
        holder[key] = value;
      });
      const error = refusal(decode, raw);
      expect([error.code, error.message.split(': ')[0]]).toEqual([code, `${root}.${path}`]);
      expect(error.message.length).toBeLessThan(500);
    }
  });

  test('accepts values within its range', () => {
    // The `type` field is tested only with its sample value, because another message type would need other
    // fields. The fields of a nested object have their own tests.
    const sampleValue = keysOf(path).reduce<unknown>((holder, key) => Object(holder)[key], whole);
    for (const value of name === 'type' ? [sampleValue] : [sampleValue, ...right(field)]) {
      const raw = changed(whole, path, (holder, key) => {
        holder[key] = value;
      });
      expect(decode(raw)).toEqual(raw);
    }
  });

  test(OPTIONAL.has(name) ? 'may be absent, or null' : 'is required, and must not be null', () => {
    for (const put of [
      (holder: Record<string, unknown>, key: string) => {
        delete holder[key];
      },
      (holder: Record<string, unknown>, key: string) => {
        holder[key] = null;
      },
      (holder: Record<string, unknown>, key: string) => {
        holder[key] = undefined;
      },
    ]) {
      const raw = changed(whole, path, put);
      if (OPTIONAL.has(name)) {
        const absent = changed(whole, path, (holder, key) => {
          if (name === 'voteFor') holder[key] = null;
          else delete holder[key];
        });
        expect(decode(raw)).toStrictEqual(absent);
      } else {
        const error = refusal(decode, raw);
        expect([error.code, error.message.split(': ')[0]]).toEqual([code, `${root}.${path}`]);
      }
    }
  });

  test('is treated as missing if it is inherited from a prototype', () => {
    const raw = changed(whole, path, (holder, key) => {
      const value = holder[key];
      delete holder[key];
      Object.setPrototypeOf(holder, { [key]: value });
    });
    if (OPTIONAL.has(name)) {
      const decoded = decode(raw);
      let at = decoded as Record<string, unknown>;
      for (const key of keysOf(path).slice(0, -1)) at = at[key] as Record<string, unknown>;
      expect(at[name] ?? null).toBe(null);
    } else {
      const error = refusal(decode, raw);
      expect([error.code, error.message.split(': ')[0]]).toEqual([code, `${root}.${path}`]);
    }
  });
});

describe.each(SHAPES)('$name', ({ decode, whole, code, root }) => {
  test('must be an object', () => {
    for (const value of [
      undefined,
      null,
      0,
      1,
      '',
      'text',
      true,
      [],
      [whole],
      1n,
      Symbol('a'),
      () => whole,
    ]) {
      const error = refusal(decode, value);
      expect([error.code, error.message.split(': ')[0]]).toEqual([code, root]);
    }
  });

  test('is decoded into a copy without unknown fields, even nested ones', () => {
    const noisy = withNoise(whole);
    const decoded = decode(noisy);
    expect(decoded).toStrictEqual(whole);
    expect(decode(Object.freeze(structuredClone(whole)))).toStrictEqual(whole);
    expect(decode(whole)).not.toBe(whole);
  });

  test('is decoded without its `__proto__` and `constructor` keys', () => {
    const text = JSON.stringify(whole).replaceAll(
      '{',
      '{"__proto__":{"term":99,"granted":true,"polluted":1},"constructor":{"prototype":{"polluted":1}},',
    );
    const raw = JSON.parse(text.replaceAll(',}', '}')) as object;
    expect(decode(raw)).toStrictEqual(whole);
    expect(({} as { polluted?: number }).polluted).toBe(undefined);
  });

  test('may have a null prototype', () => {
    expect(decode(Object.assign(Object.create(null), whole))).toStrictEqual(whole);
  });
});

describe('a request', () => {
  test.each(['votes', '', 'VOTE', 'toString', '__proto__', 'constructor', 'peers'])(
    'is rejected as UNSUPPORTED if its type is unknown (type: %s)',
    (type) => {
      const error = refusal(decodeRequest, { ...VOTE, ...BEAT, type });
      expect([error.code, error.message]).toEqual(['UNSUPPORTED', expect.stringContaining(`"${type}"`)]);
    },
  );

  test('is rejected if its format version is newer than the receiver supports', () => {
    for (const v of [undefined, null, 0, 1])
      expect(decodeRequest({ ...VOTE, type: 'vote', v })).toEqual({ ...VOTE, type: 'vote' });
    for (const raw of [{ ...VOTE, type: 'vote', v: 2 }, { v: 2 }]) {
      const error = refusal(decodeRequest, raw);
      expect([error.code, error.message]).toEqual([
        'UNSUPPORTED',
        expect.stringMatching(/format 2.*format 1.*upgrade/),
      ]);
    }
    for (const v of ['1', -1, 1.5])
      expect(refusal(decodeRequest, { ...VOTE, type: 'vote', v }).message).toMatch(/^request\.v: /);
  });
});

describe.each([
  ['vote', decodeVoteReply],
  ['beat', decodeBeatReply],
  ['peer', decodePeerReply],
] as const)('an error reply to a %s request', (_, decode) => {
  test("is thrown as a RaftError that carries the reply's term", () => {
    const error = refusal(decode, REFUSAL);
    expect([error.code, error.message, error.term]).toEqual(['OUT_OF_DATE', 'over', 8]);
    expect(refusal(decode, { code: 'BUSY', message: '' }).term).toBe(undefined);
    expect(refusal(decode, { code: 'BUSY', message: '', term: null }).term).toBe(undefined);
  });

  test('is treated as an error even if it also has the fields of a successful reply', () => {
    expect(refusal(decode, { ...VOTE_REPLY, ...BEAT_REPLY, ...PEER_REPLY, ...REFUSAL }).code).toBe(
      'OUT_OF_DATE',
    );
  });

  test('keeps its error code if the protocol allows that code', () => {
    for (const code of [
      'BAD_REQUEST',
      'BUSY',
      'CONFLICTING_LEADER',
      'DUPLICATE_PEER',
      'INTERNAL',
      'INVALID_STATE',
      'NOT_A_VOTER',
      'NOT_RUNNING',
      'OUT_OF_DATE',
      'REFUSED_TRANSFER',
      'REJOINING',
      'STORE_FAILED',
      'TOO_LARGE',
      'UNAUTHORIZED',
      'UNKNOWN_PEER',
    ])
      expect(refusal(decode, { code, message: 'no' }).code).toBe(code);
  });

  test.each([
    ['code', { ...REFUSAL, code: 5 }],
    ['code', { ...REFUSAL, code: true }],
    ['code', { ...REFUSAL, code: {} }],
    ['code', { ...REFUSAL, code: 'X'.repeat(51) }],
    ['message', { code: 'BUSY' }],
    ['message', { ...REFUSAL, message: null }],
    ['message', { ...REFUSAL, message: 5 }],
    ['message', { ...REFUSAL, message: 'x'.repeat(1_001) }],
    ['term', { ...REFUSAL, term: -1 }],
    ['term', { ...REFUSAL, term: 2 ** 53 }],
    ['term', { ...REFUSAL, term: '8' }],
    ['term', { ...REFUSAL, term: 1.5 }],
  ])('must have a valid %s', (field, raw) => {
    const error = refusal(decode, raw);
    expect([error.code, error.message.split(': ')[0], error.term]).toEqual([
      'BAD_REPLY',
      `reply.${field}`,
      undefined,
    ]);
  });

  test.each(['TEAPOT', '', 'toString', '__proto__', 'TIMEOUT', 'UNREACHABLE', 'BAD_REPLY', 'ABORTED'])(
    'becomes BAD_REPLY if its error code is unknown (code: %j)',
    (code) => {
      const error = refusal(decode, { ...REFUSAL, code });
      expect([error.code, error.term]).toEqual(['BAD_REPLY', undefined]);
    },
  );
});

test('decodeBeat rejects a sparse array', () => {
  expect(refusal(decodeBeat, { ...BEAT, datums: Array(1) })).toMatchObject({
    code: 'BAD_REQUEST',
    message: expect.stringContaining('beat.datums[0]'),
  });
});

describe('any message', () => {
  test('survives a JSON round trip unchanged if it is valid', async () => {
    await fc.assert(
      fc.property(arbitraryRequest, (request) => {
        expect(decodeRequest(JSON.parse(JSON.stringify(request)))).toEqual(request);
      }),
      { seed: SEED },
    );
    await fc.assert(
      fc.property(arbitraryPeer, fc.boolean(), fc.maxSafeNat(), (peer, flag, number) => {
        const roundTrip = (decode: Decode, reply: object): void => {
          expect(decode(JSON.parse(JSON.stringify(reply)))).toEqual(reply);
        };
        roundTrip(decodeVoteReply, { ...peer, granted: flag, round: number });
        roundTrip(decodeBeatReply, { ...peer, requestTerm: number, sentAt: number / 2 });
        roundTrip(decodePeerReply, { ...peer, id: number, empty: flag });
      }),
      { seed: SEED },
    );
  });

  test('is rejected with BAD_REQUEST or BAD_REPLY if it is invalid', async () => {
    const decoders: readonly (readonly [Decode, RaftErrorCode])[] = [
      [decodeRequest, 'BAD_REQUEST'],
      [decodeVote, 'BAD_REQUEST'],
      [decodeBeat, 'BAD_REQUEST'],
      [decodeVoteReply, 'BAD_REPLY'],
      [decodeBeatReply, 'BAD_REPLY'],
      [decodePeerReply, 'BAD_REPLY'],
    ];
    const raw = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withNullPrototype: true,
      withSparseArray: true,
    });
    await fc.assert(
      fc.property(raw, fc.constantFrom(...decoders), (value, [decode, code]) => {
        const error = refusal(decode, value);
        expect(error.code).toBe(code);
      }),
      { seed: SEED, numRuns: sweepOr(2_000, 200) },
    );
  });
});

test("a vote reply keeps the id of the voter's store", () => {
  expect(decodeVoteReply({ ...VOTE_REPLY, store: 7 }).store).toBe(7);
});

test('a state reply with an unknown `senderRole` is rejected', () => {
  expect(refusal(decodePeerReply, { ...PEER_REPLY, senderRole: 'guest' }).message).toMatch(
    /^reply\.senderRole: expected voter, observer or unlisted/,
  );
});

test("a heartbeat reply and a state reply keep the follower's store id and job state", () => {
  const reported = { store: 7, jobFailed: true, jobFault: true };
  expect(decodeBeatReply({ ...BEAT_REPLY, ...reported })).toMatchObject(reported);
  expect(decodePeerReply({ ...PEER_REPLY, store: 7 }).store).toBe(7);
});
