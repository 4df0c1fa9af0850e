import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeRequest } from '../../../src/wire/decode.ts';
import {
  decodeBeatsReply,
  decodeGroupReplies,
  MAX_GROUP_REQUESTS,
  MAX_GROUPS,
} from '../../../src/wire/groups.ts';
import { arbitraryRequest, objection, SEED } from '../../support/messages.ts';
import { peer } from '../../support/virtual/requests.ts';

const LED = { group: 'g', term: 3 };
const BEATS = {
  type: 'beats',
  ip: 'b:1',
  process: 7,
  leaderTimeoutMs: 500,
  sentAt: -1.5,
  since: 2,
  version: 4,
  led: [LED],
  unled: ['h'],
};
const REPLY = {
  process: 8,
  sentAt: -1.5,
  version: 4,
  refused: [{ group: 'g', code: 'OUT_OF_DATE', term: 9 }],
};
const VOTE = { type: 'vote', peer: peer('b:1') };
const BATCH = { type: 'groups', requests: [{ group: 'g', request: VOTE }] };

/** Values that are not non-negative integers. */
const NO_INTEGERS = [undefined, null, '1', -1, 1.5, 2 ** 53, Number.NaN, {}, [1]];
/** Invalid group names. */
const NO_NAMES = [undefined, null, '', 1, 'a\n', '\u0007', 'x'.repeat(257), {}, ['a']];

describe('a coalesced heartbeat', () => {
  test('is decoded, and its unknown fields are dropped', () => {
    expect(decodeRequest({ ...BEATS, more: 1, led: [{ ...LED, more: 1 }] })).toEqual(BEATS);
  });

  test.each<readonly [string, readonly unknown[]]>([
    ['ip', [undefined, null, '', 1, 'a b', 'x'.repeat(2_000)]],
    ['process', NO_INTEGERS],
    ['leaderTimeoutMs', [undefined, null, '1', 0, -1, 2 ** 31, Number.NaN]],
    ['sentAt', [undefined, null, '1', Number.NaN, Number.POSITIVE_INFINITY]],
    ['since', NO_INTEGERS],
    ['version', NO_INTEGERS],
    ['led', [undefined, null, 'g', {}, Array(MAX_GROUPS + 1).fill(LED)]],
    ['unled', [undefined, null, 'g', {}, Array(MAX_GROUPS + 1).fill('h')]],
  ])('is rejected if %s is missing, mistyped or out of range', (field, values) => {
    for (const value of values)
      expect(objection(decodeRequest, { ...BEATS, [field]: value })).toBe(`BAD_REQUEST request.${field}`);
  });

  test('is rejected if a listed group is invalid, and the error names the field', () => {
    const led = (fields: object) => ({ ...BEATS, led: [LED, { ...LED, ...fields }] });
    for (const group of NO_NAMES)
      expect(objection(decodeRequest, led({ group }))).toBe('BAD_REQUEST request.led[1].group');
    for (const term of NO_INTEGERS)
      expect(objection(decodeRequest, led({ term }))).toBe('BAD_REQUEST request.led[1].term');
    for (const item of [null, 'g', 1, []])
      expect(objection(decodeRequest, { ...BEATS, led: [item] })).toMatch(/^BAD_REQUEST request.led\[0\]/);
    for (const item of [null, 1, {}, 'x'.repeat(257)])
      expect(objection(decodeRequest, { ...BEATS, unled: ['h', item] })).toMatch(
        /^BAD_REQUEST request.unled/,
      );
  });
});

describe('a reply to a coalesced heartbeat', () => {
  test('is decoded, and its unknown fields are dropped', () => {
    expect(decodeBeatsReply({ ...REPLY, more: 1 })).toEqual(REPLY);
    const refused = [{ group: 'g', code: 'UNKNOWN_GROUP' }];
    expect(decodeBeatsReply({ ...REPLY, refused })).toEqual({ ...REPLY, refused });
  });

  test.each<readonly [string, readonly unknown[]]>([
    ['process', NO_INTEGERS],
    ['sentAt', [undefined, null, '1', Number.NaN]],
    ['version', NO_INTEGERS],
    ['refused', [undefined, null, 'g', {}, Array(MAX_GROUPS + 1).fill(REPLY.refused[0])]],
  ])('is rejected if %s is missing, mistyped or out of range', (field, values) => {
    for (const value of values)
      expect(objection(decodeBeatsReply, { ...REPLY, [field]: value })).toBe(`BAD_REPLY reply.${field}`);
  });

  test('is rejected if an item in `refused` is invalid, and the error names the field', () => {
    const refused = (fields: object) => ({ ...REPLY, refused: [{ ...REPLY.refused[0], ...fields }] });
    for (const group of NO_NAMES)
      expect(objection(decodeBeatsReply, refused({ group }))).toBe('BAD_REPLY reply.refused[0].group');
    for (const term of ['1', -1, 1.5])
      expect(objection(decodeBeatsReply, refused({ term }))).toBe('BAD_REPLY reply.refused[0].term');
    for (const code of [undefined, null, 1, 'x'.repeat(51)])
      expect(objection(decodeBeatsReply, refused({ code }))).toBe('BAD_REPLY reply.refused[0].code');
  });

  test('stays valid if one group has an unknown error code', () => {
    for (const code of ['NEWER', '__proto__']) {
      const refused = [{ group: 'a', code, term: 3 }];
      expect(decodeBeatsReply({ ...REPLY, refused }).refused).toEqual([
        { group: 'a', code: 'BAD_REPLY', term: 3 },
      ]);
    }
  });

  test('causes a decoding error if it contains an error instead of per-group results', () => {
    expect(objection(decodeBeatsReply, { code: 'UNSUPPORTED', message: 'no hosts here' })).toBe(
      'UNSUPPORTED no hosts here',
    );
  });
});

describe('a batch of group requests', () => {
  test('may contain `vote`, `transfer` and `peer` requests, in the same format as for a single node', () => {
    const requests = [
      { group: 'a', request: { ...VOTE, preVote: true, round: 3 } },
      { group: 'b', request: { type: 'transfer', peer: peer('b:1') } },
      { group: 'c', request: { type: 'peer', id: 9 } },
      { group: 'c', request: { type: 'peer' } },
    ];
    expect(decodeRequest({ type: 'groups', requests })).toEqual({ type: 'groups', requests });
  });

  test('is rejected if it contains a request other than `vote`, `transfer` or `peer`', () => {
    for (const type of ['beat', 'beats', 'groups', 'state', 'writes', 'x', '', '__proto__'])
      expect(
        objection(decodeRequest, { type: 'groups', requests: [{ group: 'g', request: { ...VOTE, type } }] }),
      ).toBe('BAD_REQUEST request.requests[0].request.type');
  });

  test('is rejected if one request is invalid, and the error names the field', () => {
    const [item] = BATCH.requests;
    for (const group of NO_NAMES)
      expect(objection(decodeRequest, { type: 'groups', requests: [item, { ...item, group }] })).toBe(
        'BAD_REQUEST request.requests[1].group',
      );
    for (const request of [undefined, null, 1, 'vote'])
      expect(objection(decodeRequest, { type: 'groups', requests: [{ group: 'g', request }] })).toBe(
        'BAD_REQUEST request.requests[0].request',
      );
    for (const requests of [undefined, null, {}, Array(MAX_GROUP_REQUESTS + 1).fill(item)])
      expect(objection(decodeRequest, { type: 'groups', requests })).toBe('BAD_REQUEST request.requests');
  });
});

test('decodeGroupReplies() checks that there is one reply per request, but does not validate each reply', () => {
  const decode = (raw: unknown): unknown => decodeGroupReplies(raw, 2);
  expect(decode({ replies: [1, { code: 'x' }] })).toEqual([1, { code: 'x' }]);
  for (const replies of [[], [1], [1, 2, 3], undefined, null, {}, 'ab'])
    expect(objection(decode, { replies })).toBe('BAD_REPLY reply.replies');
  expect(objection(decode, { code: 'NOT_RUNNING', message: 'gone' })).toBe('NOT_RUNNING gone');
});

test('decoding leaves valid coalesced heartbeats and valid batches of group requests unchanged', async () => {
  const samples = await fc.sample(arbitraryRequest, { seed: SEED, numRuns: 300 });
  const requests = samples.filter(({ type }) => type === 'beats' || type === 'groups');
  expect(new Set(requests.map(({ type }) => type))).toEqual(new Set(['beats', 'groups']));
  for (const request of requests) expect(decodeRequest(request)).toEqual(request);
});

test('a heartbeat reply keeps the groups whose jobs have failed or are faulty', () => {
  const reply = { process: 1, sentAt: 2, version: 3, refused: [], faulty: ['eu', 'us'], failed: ['eu'] };
  expect(decodeBeatsReply(reply)).toEqual(reply);
});
