import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { RaftError, type RaftRequest } from 'raftbeat';
import { expect, test } from 'vitest';
import { urlProofJson } from '../../../src/transports/nacos/json.ts';
import { readReply } from '../../../src/transports/nacos/replies.ts';
import { type NacosIncoming, readRequest, writeRequest } from '../../../src/transports/nacos/requests.ts';
import {
  decodeBeatReply,
  decodePeerReply,
  decodeRequest,
  decodeVoteReply,
} from '../../../src/wire/decode.ts';
import { decodeDoneReply, decodeNacosDatumsReply } from '../../../src/wire/nacos.ts';
import { parseJson } from '../../../src/wire/parse-json.ts';
import { BASE, endOf, requestOf, SAMPLE, urlDecode } from '../../support/transports/nacos.ts';
import { anyJson, FUZZ, hostile, prototypes } from './hostile.ts';

const LIMIT = 10_000;
const ENDPOINTS = ['vote', 'beat', 'peer', 'leader', 'state', 'datum', 'datum/commit', 'nothing'];
const REJECTION_CODES: ReadonlySet<string> = new Set(['BAD_REQUEST', 'TOO_LARGE']);

/** Malformed bodies: truncated, compressed twice, binary, or arbitrary JSON. */
const bodies: fc.Arbitrary<Buffer> = fc.oneof(
  fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)),
  fc.oneof(hostile, anyJson).map((value) => Buffer.from(JSON.stringify(value) ?? '')),
  fc.tuple(hostile, hostile).map(([peer, datums]) => gzipJson({ beat: JSON.stringify({ peer, datums }) })),
  fc.tuple(hostile, hostile).map(([datum, source]) => Buffer.from(JSON.stringify({ datum, source }))),
  fc.tuple(hostile, hostile).map(([key, value]) => Buffer.from(JSON.stringify({ key, value }))),
  hostile.map((value) => gzipJson(value)),
  fc.tuple(hostile, fc.nat(100)).map(([value, cut]) => gzipJson(value).subarray(0, cut)),
);

const incoming: fc.Arbitrary<NacosIncoming> = fc.record({
  query: fc
    .dictionary(
      fc.constantFrom('vote', 'keys', 'key', 'x'),
      fc.oneof(
        fc.string(),
        hostile.map((value) => JSON.stringify(value) ?? ''),
        fc.constant('%25%'),
      ),
    )
    .map((params) => new URLSearchParams(params)),
  body: bodies,
  isForm: fc.boolean(),
  isForwarded: fc.boolean(),
  bodyLimitBytes: fc.constant(LIMIT),
  parse: fc.constant(async (text) => parseJson(text)),
});

test('any Nacos request is either fully decoded or rejected', async () => {
  const before = prototypes();
  const methods = fc.constantFrom('GET', 'POST', 'DELETE', 'PUT');
  let read = 0;
  await fc.assert(
    fc.property(methods, fc.constantFrom(...ENDPOINTS), incoming, async (method, end, given) => {
      try {
        const request = decodeRequest(await readRequest(method, end, given));
        expect(typeof request.type).toBe('string');
        read++;
      } catch (error) {
        expect(error).toBeInstanceOf(RaftError);
        expect(REJECTION_CODES.has((error as RaftError).code)).toBe(true);
      }
    }),
    FUZZ,
  );
  expect(read).toBeGreaterThan(0);
  expect(prototypes()).toEqual(before);
});

const decoders: Readonly<Partial<Record<RaftRequest['type'], (raw: unknown) => unknown>>> = {
  vote: decodeVoteReply,
  beat: decodeBeatReply,
  peer: decodePeerReply,
  nacosGet: decodeNacosDatumsReply,
  nacosCommit: decodeDoneReply,
  nacosDelete: decodeDoneReply,
  nacosPublish: decodeDoneReply,
  nacosRemove: decodeDoneReply,
};

test('any Nacos reply is either fully decoded or rejected with a RaftError', async () => {
  const before = prototypes();
  const requests = await Promise.all(
    SAMPLE.filter(({ status }) => status === 200)
      .filter(({ path }) => /(vote|beat|peer|datum|commit)$/.test(path))
      .map(requestOf),
  );
  await fc.assert(
    fc.property(
      fc.constantFrom(...requests),
      fc.constantFrom(200, 400, 404, 413, 500, 503),
      fc.oneof(
        fc.string(),
        hostile.map((value) => JSON.stringify(value) ?? ''),
      ),
      fc.constantFrom('', 'text/plain;charset=UTF-8', 'application/json'),
      (request, status, body, type) => {
        try {
          const reply = readReply(request, { status, type, body });
          expect(decoders[request.type]?.(reply)).toBeInstanceOf(Object);
        } catch (error) {
          expect(error).toBeInstanceOf(RaftError);
        }
      },
    ),
    FUZZ,
  );
  expect(prototypes()).toEqual(before);
});

test('outgoing JSON survives the double URL decoding in Nacos', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const plain = JSON.stringify(value);
      const [once, twice] = [urlDecode(urlProofJson(value)), urlDecode(urlDecode(urlProofJson(value)))];
      expect([JSON.parse(once), JSON.parse(twice)]).toEqual([JSON.parse(plain), JSON.parse(plain)]);
    }),
    FUZZ,
  );
});

test('a request is unchanged after it is encoded in the Nacos format and decoded again', async () => {
  const keys = fc.stringMatching(/^com\.alibaba\.nacos\.naming\.(domains\.meta|iplist)\.[a-z#@ü]{0,20}$/);
  const values = fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 3 }));
  await fc.assert(
    fc.property(keys, values, fc.nat(), async (key, value, timestamp) => {
      const plain = JSON.parse(JSON.stringify(value)) as Record<string, unknown>;
      const source = {
        ip: 'a:1',
        voteFor: 'a:1',
        term: 7,
        leaderDueMs: 1,
        heartbeatDueMs: 2,
        state: 'LEADER',
      } as const;
      const given: readonly RaftRequest[] = [
        { type: 'nacosCommit', datum: { key, value: plain, timestamp }, source },
        { type: 'nacosDelete', key, source },
        { type: 'nacosPublish', key, value: plain, forwarded: true },
        { type: 'nacosRemove', key, forwarded: true },
        { type: 'nacosGet', keys: [key, key] },
        { type: 'beat', peer: source, datums: [{ key, timestamp }] },
        { type: 'vote', peer: { ...source, state: 'CANDIDATE', voteFor: null } },
      ];
      for (const request of given) {
        const { method, path, body, headers } = await writeRequest(BASE, request);
        const [pathname = '', query = ''] = path.split('?');
        const isForwarded = headers['raftbeat-forwarded'] !== undefined;
        const received = {
          query: new URLSearchParams(query),
          body: Buffer.from(body),
          isForm: false,
          isForwarded,
          bodyLimitBytes: 1_000_000,
          parse: async (text: string) => parseJson(text),
        };
        expect(decodeRequest(await readRequest(method, endOf({ path: pathname }), received))).toEqual(
          request,
        );
      }
    }),
    FUZZ,
  );
});

function gzipJson(value: unknown): Buffer {
  return gzipSync(JSON.stringify(value) ?? '');
}
