import { gunzipSync, gzipSync } from 'node:zlib';
import type { RaftError, RaftReply, RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import type { HttpOutgoing } from '../../../src/transports/http/client.ts';
import { readReply, writeRefusal, writeReply } from '../../../src/transports/nacos/replies.ts';
import { methodsOf, readRequest, writeRequest } from '../../../src/transports/nacos/requests.ts';
import { decodeBeatReply, decodePeerReply, decodeVoteReply } from '../../../src/wire/decode.ts';
import { decodeDoneReply, decodeNacosDatumsReply } from '../../../src/wire/nacos.ts';
import { isAtHand, needsRecordings, recordingsOf } from '../../support/fixtures/recordings.ts';
import {
  BASE,
  endOf,
  incomingOf,
  type Recording,
  recordingsIn,
  requestOf,
  SAMPLE,
  urlDecode,
} from '../../support/transports/nacos.ts';

/** Requests with missing parts, or with a body that is not gzip. */
const UNREADABLE = ['get-datum-err400-0', 'post-vote-err400-0', 'post-beat-err500-0'];
/** Routes that raftbeat does not implement. */
const UNKNOWN = ['get-nothing-err404-0', 'get-listeners-ok-0'];

const recordings = isAtHand ? recordingsIn(recordingsOf('wire')) : SAMPLE;
const readable = recordings.filter(({ name }) => ![...UNREADABLE, ...UNKNOWN].includes(name));

test('the test data contains all 39 request-response pairs recorded from Nacos', (context) => {
  needsRecordings(context);
  expect(recordings.length).toBe(39);
});

/** Builds the expected request from the recording's pre-decoded fields. */
function expectedRequest({ method, path, queryDecoded, bodyDecoded, beatDecoded }: Recording): unknown {
  switch (`${method} ${path.slice(BASE.length + 1)}`) {
    case 'POST vote':
      return { type: 'vote', peer: JSON.parse(queryDecoded?.['vote'] ?? '') };
    case 'POST beat':
      return { type: 'beat', ...(beatDecoded as object) };
    case 'GET datum':
      return { type: 'nacosGet', keys: urlDecode(queryDecoded?.['keys'] ?? '').split(',') };
    case 'POST datum':
      return { type: 'nacosPublish', forwarded: false, ...bodyDecoded };
    case 'DELETE datum':
      return {
        type: 'nacosRemove',
        forwarded: queryDecoded?.['nofix'] === '1',
        key: urlDecode(queryDecoded?.['key'] ?? ''),
      };
    case 'POST datum/commit':
      return { type: 'nacosCommit', ...bodyDecoded };
    case 'DELETE datum/commit': {
      const { datum, source } = bodyDecoded as { datum: { key: string }; source: unknown };
      return { type: 'nacosDelete', key: datum.key, source };
    }
    default:
      return { type: path.slice(BASE.length + 1) };
  }
}

describe('the recorded Nacos request', () => {
  test.each(readable.map((recording) => [recording.name, recording] as const))(
    '%s is decoded with all of its fields',
    async (_, recording) => {
      expect(await requestOf(recording)).toEqual(expectedRequest(recording));
    },
  );

  test.each(
    recordings
      .filter(({ name }) => UNREADABLE.includes(name))
      .map((recording) => [recording.name, recording] as const),
  )('%s is rejected with BAD_REQUEST', async (_, recording) => {
    await expect(requestOf(recording)).rejects.toMatchObject({ code: 'BAD_REQUEST' });
  });

  test.each(
    recordings
      .filter(({ name }) => UNKNOWN.includes(name))
      .map((recording) => [recording.name, recording] as const),
  )('named "%s" uses an unsupported route', (_, recording) => {
    expect(methodsOf(endOf(recording))).toEqual([]);
  });
});

/** Decodes a reply as a node would. */
function decodeReply(type: RaftRequest['type'], raw: unknown): unknown {
  switch (type) {
    case 'vote':
      return decodeVoteReply(raw);
    case 'beat':
      return decodeBeatReply(raw);
    case 'peer':
      return decodePeerReply(raw);
    case 'nacosGet':
      return decodeNacosDatumsReply(raw);
    case 'leader':
    case 'state':
      return raw;
    default:
      return decodeDoneReply(raw);
  }
}

/** Builds the expected reply from a recording. */
function expectedReply(request: RaftRequest, recording: Recording): unknown {
  const decoded = recording.responseDecoded;
  switch (request.type) {
    case 'vote': {
      const peer = decoded as { voteFor: string; term: number };
      const granted = peer.voteFor === request.peer.ip && peer.term === request.peer.term;
      return { ...peer, granted };
    }
    case 'beat':
      return { ...(decoded as object), requestTerm: request.peer.term };
    case 'peer':
    case 'state':
      return decoded;
    case 'leader':
      return { leader: JSON.parse((decoded as { leader: string }).leader) };
    case 'nacosGet':
      return { datums: decoded };
    default:
      return { done: true };
  }
}

const answerOf = ({ status, responseHeaders, responseBody }: Recording) => ({
  status,
  type: responseHeaders['Content-Type'] ?? '',
  body: responseBody,
});

describe('a Nacos response', () => {
  test.each(
    readable.filter(({ status }) => status === 200).map((recording) => [recording.name, recording] as const),
  )('%s is decoded with all of its fields', async (_, recording) => {
    const request = await requestOf(recording);
    const reply = decodeReply(request.type, readReply(request, answerOf(recording)));
    expect(reply).toEqual(expectedReply(request, recording));
  });

  test.each([
    ['post-vote-err500-0', 'UNKNOWN_PEER', 'can not find peer: 10.9.9.9:1'],
    ['post-beat-err400-0', 'OUT_OF_DATE', 'out of date beat, beat-from-term: 0, beat-to-term: 603'],
    ['post-beat-err400-1', 'INVALID_STATE', 'invalid state from master, state: FOLLOWER'],
    ['post-datum-err400-0', 'BAD_REQUEST', 'unknown type publish key: bogus'],
    ['post-datum-commit-err500-0', 'INTERNAL', 'Raft onPut failed'],
    ['delete-datum-commit-err500-0', 'INTERNAL', 'errCode: 101'],
  ])('%s is decoded as the error %s', async (name, code, message) => {
    const recording = recordings.find((known) => known.name === name) as Recording;
    const request = await requestOf(recording);
    const reply = readReply(request, answerOf(recording));
    const thrown = attempt(() => decodeReply(request.type, reply));
    expect(thrown).toMatchObject({ name: 'RaftError', code });
    expect(thrown?.message.startsWith(message)).toBe(true);
  });

  test('has the Java exception prefix stripped from its error message', () => {
    const body = 'java.lang.IllegalStateException: can not find peer: b:1';
    const answer = { status: 500, type: 'text/plain', body };
    expect(readReply({ type: 'peer' }, answer)).toEqual({
      code: 'UNKNOWN_PEER',
      message: 'can not find peer: b:1',
    });
  });

  test.each([
    ['a reply to a forwarded write without a charset', { type: 'nacosRemove', key: 'k' }, 'text/plain', 'ok'],
    ['invalid JSON', { type: 'peer' }, 'text/html', '<html>'],
    ['a leader that is not a string', { type: 'leader' }, 'application/json', '{"leader":{}}'],
    ['a leader that is not even an object', { type: 'leader' }, 'application/json', '7'],
  ] as const)('is rejected with BAD_REPLY if it is malformed: %s', (_, request, type, body) => {
    const thrown = attempt(() => readReply(request, { status: 200, type, body }));
    expect(thrown).toMatchObject({ code: 'BAD_REPLY' });
  });

  test('grants a vote only if its term matches the term of the request', () => {
    const peer = {
      ip: 'a:1',
      voteFor: 'a:1',
      term: 7,
      leaderDueMs: 1,
      heartbeatDueMs: 1,
      state: 'CANDIDATE',
    } as const;
    const answer = (term: number) => ({
      status: 200,
      type: '',
      body: JSON.stringify({ ...peer, ip: 'b:1', term }),
    });
    expect(readReply({ type: 'vote', peer }, answer(7))).toMatchObject({ granted: true });
    expect(readReply({ type: 'vote', peer }, answer(8))).toMatchObject({ granted: false });
  });

  test.each(['vote', 'beat', 'peer'] as const)(
    'yields `voteFor: null` if `voteFor` is empty (request: %s)',
    (type) => {
      const peer = { ip: 'a:1', voteFor: 'a:1', term: 1, leaderDueMs: 1, heartbeatDueMs: 1, state: 'LEADER' };
      const request = { type, peer, datums: [] } as unknown as RaftRequest;
      const body = JSON.stringify({ ...peer, ip: 'b:1', voteFor: '', state: 'FOLLOWER' });
      const reply = decodeReply(type, readReply(request, { status: 200, type: '', body }));
      expect(reply).toMatchObject({ ip: 'b:1', voteFor: null });
    },
  );

  test('that names no leader is decoded as `leader: null`', () => {
    expect(readReply({ type: 'leader' }, { status: 200, type: '', body: '{"leader":"null"}' })).toEqual({
      leader: null,
    });
  });
});

/** Decodes a request as Nacos does in the recordings. */
function decodeLikeNacos({ method, path, body }: HttpOutgoing): unknown {
  const [end = '', query = ''] = path.slice(BASE.length + 1).split('?');
  const params = new URLSearchParams(query);
  switch (`${method} ${end}`) {
    case 'POST vote':
      expect(query).toMatch(/^encoding=UTF-8&vote=[\w%.-]+&nofix=1&$/);
      expect(body.length).toBe(0);
      return { type: 'vote', peer: JSON.parse(params.get('vote') ?? '') };
    case 'POST beat': {
      const text = urlDecode(urlDecode(gunzipSync(body).toString()));
      return { type: 'beat', ...JSON.parse((JSON.parse(text) as { beat: string }).beat) };
    }
    case 'POST datum/commit':
      return { type: 'nacosCommit', ...JSON.parse(urlDecode(body.toString())) };
    case 'DELETE datum/commit': {
      const { datum, source } = JSON.parse(urlDecode(urlDecode(body.toString())));
      expect(datum).toEqual({ key: datum.key, timestamp: 0 });
      return { type: 'nacosDelete', key: datum.key, source };
    }
    case 'GET datum':
      return { type: 'nacosGet', keys: params.get('keys')?.split(',') };
    case 'POST datum':
      return { type: 'nacosPublish', forwarded: false, ...JSON.parse(body.toString()) };
    case 'DELETE datum':
      expect(query).toMatch(/^encoding=UTF-8&key=[\w%.-]+(&nofix=1&)?$/);
      return { type: 'nacosRemove', forwarded: params.has('nofix'), key: urlDecode(params.get('key') ?? '') };
    default:
      expect(query).toBe('');
      return { type: end };
  }
}

describe('a request to Nacos', () => {
  test.each(readable.map((recording) => [recording.name, recording] as const))(
    'decodes to the same fields as the recorded request %s',
    async (_, recording) => {
      const outgoing = await writeRequest(BASE, await requestOf(recording));
      expect(decodeLikeNacos(outgoing)).toEqual(expectedRequest(recording));
      expect(outgoing.method).toBe(recording.method);
      expect(outgoing.headers['user-agent']).toMatch(/^Nacos-Server:/);
    },
  );

  test.each(['post-beat-ok-datums-1', 'post-datum-commit-ok-1', 'delete-datum-commit-ok-0'])(
    'has the same headers and field order as the recorded request %s',
    async (name) => {
      const recording = recordings.find((known) => known.name === name) as Recording;
      const { headers, body } = await writeRequest(BASE, await requestOf(recording));
      expect(headers['content-type']).toBe(recording.headers['content-type']);
      expect(headers['key']).toBe(recording.headers['key']);
      const isPacked = name.startsWith('post-beat');
      expect(headers['content-encoding']).toBe(isPacked ? 'gzip' : undefined);
      const names = (text: string) =>
        text.match(/"(?:ip|voteFor|term|leaderDueMs|heartbeatDueMs|state)\\?"/g);
      const recorded = Buffer.from(recording.bodyBase64, 'base64');
      const text = (bytes: Buffer) => (isPacked ? gunzipSync(bytes) : bytes).toString();
      expect(names(text(Buffer.from(body)))).toEqual(names(text(recorded)));
    },
  );

  test.each(['post-vote-ok-1', 'get-datum-ok-2', 'delete-datum-ok-1'])(
    'has exactly the same URL as the recorded request %s',
    async (name) => {
      const recording = recordings.find((known) => known.name === name) as Recording;
      const { path } = await writeRequest(BASE, await requestOf(recording));
      expect(path).toBe(`${recording.path}?${recording.query}`);
    },
  );

  test('is encoded so that percent and plus signs survive the extra URL decoding in Nacos', async () => {
    const key = 'com.alibaba.nacos.naming.domains.meta.public##G@@100%+a';
    const value = { text: '100% sure, a+b, %41 "quoted\\" + \\\\', huge: 1e21, tiny: 1e-7, '%+': ['+'] };
    const source = {
      ip: 'a:1',
      voteFor: null,
      term: 1,
      leaderDueMs: 1.4,
      heartbeatDueMs: 2.5,
      state: 'LEADER',
    } as const;
    const datum = { key, value, timestamp: 1 };
    const whole = { ip: 'a:1', term: 1, leaderDueMs: 1, heartbeatDueMs: 3, state: 'LEADER' };
    const ask = async (request: RaftRequest) => decodeLikeNacos(await writeRequest(BASE, request));
    expect(await ask({ type: 'nacosCommit', datum, source })).toEqual({
      type: 'nacosCommit',
      datum,
      source: whole,
    });
    expect(await ask({ type: 'nacosDelete', key, source })).toEqual({
      type: 'nacosDelete',
      key,
      source: whole,
    });
    const datums = [{ key, timestamp: 1 }];
    expect(await ask({ type: 'beat', peer: source, datums })).toEqual({ type: 'beat', peer: whole, datums });
  });

  test('encodes an unpaired UTF-16 surrogate as "?", as Java does', async () => {
    const { path } = await writeRequest(BASE, { type: 'nacosGet', keys: ['a\ud800', 'b'] });
    expect(path).toBe(`${BASE}/datum?keys=a%3F%2Cb`);
  });

  test('has the `raftbeat-forwarded` header if it is a forwarded write', async () => {
    const publish = await writeRequest(BASE, { type: 'nacosPublish', key: 'k', value: {}, forwarded: true });
    const remove = await writeRequest(BASE, { type: 'nacosRemove', key: 'k', forwarded: true });
    for (const { headers } of [publish, remove]) expect(headers['raftbeat-forwarded']).toBe('1');
  });

  test('has `nofix=1` on a delete only if the delete is forwarded', async () => {
    const remove = { type: 'nacosRemove', key: 'k' } as const;
    expect((await writeRequest(BASE, remove)).path).toBe(`${BASE}/datum?encoding=UTF-8&key=k`);
    expect((await writeRequest(BASE, { ...remove, forwarded: true })).path).toMatch(/&key=k&nofix=1&$/);
  });

  test('has the `key` header on a publish only if the publish is forwarded', async () => {
    const publish = { type: 'nacosPublish', key: 'k', value: {} } as const;
    expect((await writeRequest(BASE, publish)).headers).not.toHaveProperty('key');
    expect((await writeRequest(BASE, { ...publish, forwarded: true })).headers['key']).toBe('k');
  });

  test('fails with UNSUPPORTED if Nacos has no such request type', async () => {
    const peer = {
      ip: 'a:1',
      voteFor: null,
      term: 1,
      leaderDueMs: 1,
      heartbeatDueMs: 1,
      state: 'LEADER',
    } as const;
    await expect(writeRequest(BASE, { type: 'transfer', peer })).rejects.toMatchObject({
      code: 'UNSUPPORTED',
    });
  });
});

describe('a reply to Nacos', () => {
  test.each(
    readable
      .filter(({ path, status }) => status === 200 && /\/(vote|beat|peer|leader|state)$/.test(path))
      .map((recording) => [recording.name, recording] as const),
  )('exactly matches the recorded response %s', async (_, recording) => {
    const request = await requestOf(recording);
    const reply = decodeReply(request.type, readReply(request, answerOf(recording))) as RaftReply;
    const { status, type, body } = writeReply(request.type, withVotes(reply));
    expect(body.toString()).toBe(recording.responseBody);
    expect(status).toBe(200);
    expect(type.replace(/\s/g, '')).toBe(recording.responseHeaders['Content-Type']?.replace(/\s/g, ''));
  });

  test('is an array for a read, and "ok" for a write', () => {
    const datums = [{ key: 'k', value: { a: 1 }, timestamp: 2 }, null];
    expect(JSON.parse(writeReply('nacosGet', { datums }).body.toString())).toEqual(datums);
    const { body, type } = writeReply('nacosPublish', { done: true });
    expect([body.toString(), type]).toEqual(['ok', 'application/json;charset=UTF-8']);
  });

  test('contains the string "null" as the leader if there is no leader', () => {
    expect(writeReply('leader', { leader: null }).body.toString()).toBe('{"leader":"null"}');
  });

  test.each([
    ['OUT_OF_DATE', 'out of date beat', 400, 'out of date beat'],
    ['INVALID_STATE', 'invalid state from master', 400, 'invalid state from master'],
    ['BAD_REQUEST', `Param 'vote' is required.`, 400, `Param 'vote' is required.`],
    ['UNKNOWN_PEER', 'can not find peer: b:1', 500, 'caused: can not find peer: b:1;'],
    ['NOT_RUNNING', 'this peer stops', 503, 'this peer stops'],
    ['TOO_LARGE', 'the body', 413, 'the body'],
  ] as const)('reports %s with the status and message that Nacos uses', (code, message, status, text) => {
    const reply = writeRefusal({ code, message });
    expect([reply.status, reply.body.toString()]).toEqual([status, text]);
  });
});

describe('a request from Nacos', () => {
  const gzipBomb = incomingOf({ ...(SAMPLE[0] as Recording), bodyBase64: bomb() });

  test('is rejected with TOO_LARGE if the decompressed body exceeds the size limit', async () => {
    await expect(readRequest('POST', 'beat', gzipBomb)).rejects.toMatchObject({ code: 'TOO_LARGE' });
  });

  test.each([
    ['POST', 'beat', Buffer.from([0x1f, 0x8b, 1, 2])],
    ['POST', 'datum', Buffer.from('{')],
    ['POST', 'datum', Buffer.from('7')],
    ['DELETE', 'datum/commit', Buffer.from('{"source":{}}')],
    ['POST', 'beat', Buffer.from('{}')],
    ['POST', 'vote?', Buffer.alloc(0)],
    ['__proto__', 'constructor', Buffer.alloc(0)],
  ])('is rejected with BAD_REQUEST if it is malformed (method: %s, path: %s)', async (method, path, body) => {
    const incoming = { ...gzipBomb, body };
    await expect(readRequest(method, path, incoming)).rejects.toMatchObject({ code: 'BAD_REQUEST' });
  });

  test.each([
    ['datum', Buffer.from('{')],
    ['datum/commit', Buffer.from('7')],
    ['beat', Buffer.from('{}')],
    ['beat', Buffer.from([0x1f, 0x8b, 1, 2])],
    ['beat', gzipSync('{"beat":"{"}')],
  ])('gets status 500 if its body cannot be parsed (path: /%s)', async (path, body) => {
    const error = await readRequest('POST', path, { ...gzipBomb, body }).catch((thrown: RaftError) => thrown);
    expect(writeRefusal(error as RaftError).status).toBe(500);
  });

  test('is decoded even if its key was URL-encoded three times', async () => {
    for (const key of ['a#b', 'a%23b', 'a%2523b', 'a%252523b']) {
      const incoming = { ...gzipBomb, query: new URLSearchParams({ keys: key }) };
      expect(await readRequest('GET', 'datum', incoming)).toEqual({ type: 'nacosGet', keys: ['a#b'] });
    }
  });

  test('to the vote endpoint may have a form-encoded body', async () => {
    const vote = { ip: 'b:1', term: 1 };
    const body = Buffer.from(`vote=${encodeURIComponent(JSON.stringify(vote))}`);
    const incoming = { ...gzipBomb, query: new URLSearchParams(), isForm: true, body };
    expect(await readRequest('POST', 'vote', incoming)).toMatchObject({ type: 'vote', peer: vote });
  });
});

/** Returns a few kilobytes of compressed data that expand to more than the size limit. */
function bomb(): string {
  return gzipSync(Buffer.alloc(1_000_001)).toString('base64');
}

function attempt(act: () => unknown): RaftError | null {
  try {
    act();
    return null;
  } catch (error) {
    return error as RaftError;
  }
}

/** Converts a missing vote to raftbeat's representation. */
function withVotes(reply: RaftReply): RaftReply {
  if (!('peers' in reply) || 'sent' in reply) return reply;
  return { ...reply, peers: reply.peers.map((peer) => ({ ...peer, voteFor: peer.voteFor ?? null })) };
}
