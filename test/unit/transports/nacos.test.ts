import { gzipSync } from 'node:zlib';
import { RaftNode, type RaftNodeOptions } from 'raftbeat';
import { NacosTransport, type NacosTransportOptions } from 'raftbeat/nacos';
import { afterEach, describe, expect, test } from 'vitest';
import { RawHttpClient } from '../../../src/transports/http/client.ts';
import { exchange, post } from '../../stress/fuzz/raw.ts';
import { PATIENCE_MS } from '../../support/patience.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { slowTest } from '../../support/sweeps.ts';
import { type Answer, BASE, type Recording, SAMPLE, send } from '../../support/transports/nacos.ts';

const META = 'com.alibaba.nacos.naming.domains.meta.public##DEFAULT_GROUP@@a';
const LIST = 'com.alibaba.nacos.naming.iplist.public##DEFAULT_GROUP@@a';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const NAMES = ['ip', 'voteFor', 'term', 'leaderDueMs', 'heartbeatDueMs', 'state'];

/** Replays a recorded request verbatim. */
function sendAgain(ip: string, { method, path, query, bodyBase64, headers }: Recording): Promise<Answer> {
  const { host: _, connection: __, 'content-length': ___, ...own } = headers;
  const body = Buffer.from(bodyBase64, 'base64');
  return send(ip, method, query === null ? path : `${path}?${query}`, { body, headers: own });
}

const recorded = (name: string): Recording => {
  const found = SAMPLE.find((recording) => recording.name === name);
  if (found === undefined) throw new Error(`${name} is not in the sample`);
  return found;
};

async function start(options: RaftNodeOptions): Promise<RaftNode> {
  const node = new RaftNode(options);
  cleanups.push(() => node.stop());
  await node.start();
  return node;
}

describe('a cluster over NacosTransport', () => {
  const clock = new PatientClock();
  const TIMES = { leaderTimeoutMs: 600, heartbeatMs: 60, randomMs: 600, requestTimeoutMs: 60 };
  const datum = (ip: string, keys: string) =>
    send(ip, 'GET', `${BASE}/datum?keys=${encodeURIComponent(keys)}`);
  const publish = (ip: string, key: string, value: unknown) =>
    send(ip, 'POST', `${BASE}/datum`, { body: Buffer.from(JSON.stringify({ key, value })) });

  async function cluster(): Promise<{
    readonly members: readonly string[];
    readonly start: typeof startOne;
  }> {
    const members = [await freeAddress(), await freeAddress(), await freeAddress()];
    const startOne = (ip: string) =>
      start({ ...TIMES, clock, ip, members, rules: 'nacos', transport: new NacosTransport() });
    return { members, start: startOne };
  }

  slowTest('lets clients publish, replace and remove keys through the leader or a follower', async () => {
    const { members, start } = await cluster();
    const nodes = await Promise.all(members.map(start));
    await clock.until(() =>
      nodes.every(({ leader }) => leader !== null && leader.ip === nodes[0]?.leader?.ip),
    );
    const leads = nodes[0]?.leader?.ip as string;
    const follower = members.find((ip) => ip !== leads) as string;

    const value = { name: 'a', text: '100% sure, a+b', weight: 1.5 };
    expect(await publish(follower, META, value)).toMatchObject({ status: 200, text: 'ok' });
    expect(await publish(leads, META, { ...value, name: 'b' })).toMatchObject({ status: 200, text: 'ok' });
    for (const ip of members) {
      const held = { key: META, value: { ...value, name: 'b' }, timestamp: 2 };
      await clock.until(async () => (await datum(ip, META)).text.includes('"b"'));
      expect(JSON.parse((await datum(ip, `${META},x`)).text)).toEqual([held, null]);
    }
    expect(nodes.every(({ term }) => term > 200)).toBe(true);

    const removal = `${BASE}/datum?key=${encodeURIComponent(encodeURIComponent(META))}&encoding=UTF-8`;
    expect(await send(follower, 'DELETE', removal)).toMatchObject({ status: 200, text: 'ok' });
    for (const ip of members) await clock.until(async () => (await datum(ip, META)).text === '[null]');
  });

  slowTest('updates a late-starting node through heartbeats', async () => {
    const { members, start } = await cluster();
    const [late = '', ...early] = members;
    const nodes = await Promise.all(early.map(start));
    await clock.until(() => nodes.every(({ leader }) => leader !== null));
    const keys = Array.from({ length: 60 }, (_, at) => `${LIST}${at}`);
    for (const key of keys)
      expect((await publish(early[0] as string, key, { instanceList: [] })).text).toBe('ok');
    await start(late);
    await clock.until(async () => !(await datum(late, keys.join(','))).text.includes('null'));
  });

  slowTest('replicates a long non-ASCII key, and answers a read whose URL is 500 KB long', async () => {
    const { members, start } = await cluster();
    const nodes = await Promise.all(members.map(start));
    await clock.until(() =>
      nodes.every(({ leader }) => leader !== null && leader.ip === nodes[0]?.leader?.ip),
    );
    const key = `${META}é😀${'订单'.repeat(150)}`;
    const value = { name: key.slice(key.indexOf('##') + 2) };
    for (const node of nodes) await node.nacos.publish(key, value);
    await clock.until(() => nodes.every(({ nacos }) => nacos.get(key)?.timestamp === 3));
    const { status, text } = await datum(members[0] as string, Array(180).fill(key).join());
    expect(status).toBe(200);
    expect(JSON.parse(text)).toEqual(Array(180).fill({ key, value, timestamp: 3 }));
  });

  test('serves /leader and /state like Nacos', async () => {
    const ip = await freeAddress();
    const node = await start({ ...TIMES, clock, ip, rules: 'nacos', transport: new NacosTransport() });
    expect(await send(ip, 'GET', `${BASE}/leader`)).toMatchObject({ status: 200, text: '{"leader":"null"}' });
    expect(await publish(ip, META, { name: 'a' })).toMatchObject({
      status: 500,
      text: 'caused: no leader is known;',
    });
    await clock.until(() => node.isLeader());
    const { leader } = JSON.parse((await send(ip, 'GET', `${BASE}/leader`)).text) as { leader: string };
    expect(JSON.parse(leader)).toMatchObject({ ip, state: 'LEADER', voteFor: ip });
    const { peers } = JSON.parse((await send(ip, 'GET', `${BASE}/state`)).text) as { peers: object[] };
    expect(peers).toMatchObject([{ ip, state: 'LEADER' }]);
    expect(await publish(ip, META, { name: 'a' })).toMatchObject({ status: 200, text: 'ok' });
  });
});

describe('a node that uses NacosTransport', () => {
  /**
   * Starts a node with the same id as the Nacos node in the recordings. Its timeouts are too long to fire
   * during the test.
   */
  async function place(): Promise<{ readonly ip: string; readonly node: RaftNode }> {
    const ip = await freeAddress();
    const port = Number(ip.split(':')[1]);
    const members = ['127.0.0.1:18821', '127.0.0.1:18822', '127.0.0.1:18823'];
    const transport = new NacosTransport({ bind: { port }, address: () => ip });
    const node = await start({
      ip: '127.0.0.1:18821',
      members,
      preset: 'nacos',
      random: () => 0.99,
      transport,
    });
    return { ip, node };
  }

  test('gives the same replies as Nacos to a vote request and a stale heartbeat', async () => {
    const { ip, node } = await place();
    const vote = await sendAgain(ip, recorded('post-vote-ok-1'));
    const beat = await sendAgain(ip, recorded('post-beat-ok-0'));
    expect([vote.status, beat.status]).toEqual([200, 400]);
    expect(JSON.parse(vote.text)).toMatchObject({
      ip: node.ip,
      voteFor: '127.0.0.1:18822',
      term: 502,
      state: 'FOLLOWER',
    });
    expect(Object.keys(JSON.parse(vote.text))).toEqual(NAMES);
    expect(beat.text).toBe('out of date beat, beat-from-term: 1, beat-to-term: 502');
  });

  test("accepts a Nacos leader's recorded heartbeat and write requests", async () => {
    const { ip, node } = await place();
    const told: string[] = [];
    node.on('makeLeader', ({ leader }) => told.push(leader.ip));
    const beat = recorded('post-beat-ok-0');
    expect((await sendAgain(ip, beat)).status).toBe(200);
    expect(told).toEqual(['127.0.0.1:18822']);
    const commit = recorded('post-datum-commit-ok-1');
    const { datum, source } = commit.bodyDecoded as { datum: { key: string }; source: { term: number } };
    expect(await sendAgain(ip, commit)).toMatchObject({ status: 200, text: 'ok' });
    expect(node.term).toBe(Math.min(source.term, 100));
    const held = await send(ip, 'GET', `${BASE}/datum?keys=${encodeURIComponent(datum.key)}`);
    expect(JSON.parse(held.text)).toEqual([datum]);
    expect(await sendAgain(ip, recorded('delete-datum-commit-ok-0'))).toMatchObject({
      status: 200,
      text: 'ok',
    });
  });

  test.each([
    ['post-vote-err400-0', 400, `Param 'vote' is required.`],
    ['post-vote-err500-0', 500, 'caused: can not find peer: 10.9.9.9:1;'],
    ['post-beat-err400-1', 400, 'invalid state from master, state: FOLLOWER'],
    ['post-beat-err500-0', 500, 'caused: the body must be gzip;'],
    ['get-datum-err400-0', 400, `Param 'keys' is required.`],
    ['post-datum-err400-0', 400, 'unknown type publish key: bogus'],
    ['post-datum-commit-err500-0', 500, `caused: peer(10.9.9.9:1) tried to publish data but wasn't leader;`],
    [
      'delete-datum-commit-err500-0',
      500,
      `caused: peer(10.9.9.9:1) tried to publish data but wasn't leader;`,
    ],
    ['get-nothing-err404-0', 404, 'unknown route: GET nothing'],
  ])('rejects the recorded request %s as Nacos does', async (name, status, text) => {
    const { ip, node } = await place();
    const before = JSON.stringify(node.peers);
    expect(await sendAgain(ip, recorded(name))).toMatchObject({ status, text });
    expect(JSON.parse(before)).toMatchObject(node.peers.map(({ ip, term, state }) => ({ ip, term, state })));
  });

  test('returns 405 for the wrong HTTP method', async () => {
    const { ip } = await place();
    expect((await send(ip, 'GET', `${BASE}/vote`)).status).toBe(405);
  });

  test('returns 403 for a request from a web page', async () => {
    const { ip } = await place();
    const path = `${BASE}/vote?vote=${encodeURIComponent(JSON.stringify({ ip: 'b:1', term: 99 }))}`;
    const answer = await send(ip, 'POST', path, { headers: { origin: 'http://elsewhere' } });
    expect(answer).toMatchObject({ status: 403, text: expect.stringContaining('Origin') });
  });

  slowTest.each([
    ['vote', 65_536, 400],
    ['datum', 4_194_304, 500],
    ['datum/commit', 4_194_304, 500],
    ['beat', 8_388_608, 500],
  ])('limits the request body size (path: /%s, limit: %i bytes)', async (path, limit, status) => {
    const ip = await freeAddress();
    await start({ ip, rules: 'nacos', transport: new NacosTransport() });
    const largest = await send(ip, 'POST', `${BASE}/${path}`, { body: Buffer.alloc(limit, ' ') });
    expect(largest.status).toBe(status);
    // Content-Length alone triggers the rejection.
    const headers = { 'content-length': String(limit + 1) };
    const { text } = await exchange(ip, [post(`${BASE}/${path}`, headers, '')]);
    expect(text).toMatch(/^HTTP\/1.1 413 /);
  });

  test('returns 413 for an oversized body, whether or not the body is compressed', async () => {
    const ip = await freeAddress();
    const options: NacosTransportOptions = { bodyLimitBytes: 10_000 };
    await start({ ip, rules: 'nacos', transport: new NacosTransport(options) });
    const large = Buffer.alloc(10_001);
    expect((await send(ip, 'POST', `${BASE}/beat`, { body: gzipSync(large) })).status).toBe(413);
    expect((await send(ip, 'POST', `${BASE}/datum`, { body: large })).status).toBe(413);
  });
});

describe('when a follower receives a forwarded Nacos write', () => {
  test('the follower rejects the write instead of forwarding it again', async () => {
    const ip = await freeAddress();
    const members = [ip, 'b:1'];
    await start({ ip, members, preset: 'nacos', random: () => 0.99, transport: new NacosTransport() });
    const beat = {
      peer: { ip: 'b:1', voteFor: 'b:1', term: 1, leaderDueMs: 1, heartbeatDueMs: 1, state: 'LEADER' },
      datums: [],
    };
    const body = gzipSync(JSON.stringify({ beat: JSON.stringify(beat) }));
    expect((await send(ip, 'POST', `${BASE}/beat`, { body })).status).toBe(200);
    const headers = { 'raftbeat-forwarded': '1' };
    const publish = { body: Buffer.from(JSON.stringify({ key: META, value: { name: 'a' } })), headers };
    const stopped = expect.stringMatching(/^caused: .*not the leader.*b:1;$/);
    expect(await send(ip, 'POST', `${BASE}/datum`, publish)).toMatchObject({ status: 500, text: stopped });
    const proxied = { ...publish, headers: { key: META } };
    expect(await send(ip, 'POST', `${BASE}/datum`, proxied)).toMatchObject({ status: 500, text: stopped });
    const removal = `${BASE}/datum?key=${encodeURIComponent(META)}`;
    expect(await send(ip, 'DELETE', removal, { headers })).toMatchObject({ status: 500, text: stopped });
    expect(await send(ip, 'DELETE', `${removal}&nofix=1&`)).toMatchObject({ status: 500, text: stopped });
  });
});

describe('NacosTransport', () => {
  test('rejects the secret option', () => {
    const options = { secret: 'a secret of some length' } as NacosTransportOptions;
    expect(() => new NacosTransport(options)).toThrow('secret: not supported');
  });

  test('opens no new connection after its HTTP client has been closed', async () => {
    const exchange = new RawHttpClient({ address: (ip) => ip, bodyLimitBytes: 1, tls: null });
    exchange.close();
    const request = { method: 'GET', path: '/', headers: {}, body: Buffer.alloc(0) };
    const sent = exchange.send('127.0.0.1:1', request, AbortSignal.timeout(PATIENCE_MS));
    await expect(sent).rejects.toMatchObject({ code: 'ABORTED' });
  });

  test('rejects requests before start and after stop', async () => {
    const transport = new NacosTransport({ listen: false });
    const ask = () =>
      transport.request('127.0.0.1:1', { type: 'peer' }, { signal: AbortSignal.timeout(PATIENCE_MS) });
    await expect(ask()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
    await transport.start('a', async () => ({ leader: null }));
    const asked = ask();
    await transport.stop();
    await expect(asked).rejects.toMatchObject({ code: 'ABORTED' });
    await expect(ask()).rejects.toMatchObject({ code: 'NOT_RUNNING' });
  });
});
