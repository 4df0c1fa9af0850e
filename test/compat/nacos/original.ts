/**
 * An emulated Nacos peer: `original.ts IP MEMBERS FILE`. It runs the model of Nacos from the trace replay
 * tests. On top of the model, it emulates Nacos's write lock, storage and HTTP API, including Tomcat's 8 KB
 * header limit. Its clock runs at ten times normal speed.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { PeerSnapshot } from 'raftbeat';
import { endWithParent } from '../../support/parent.ts';
import type { Operation, Step } from '../traces/format.ts';
import { type Expectation, expect } from '../traces/original.ts';
import type { Outcome, Sent } from '../traces/outcome.ts';
import { loadState, type World } from '../traces/world.ts';
import { readAsFastjson } from './fastjson.ts';
import { Services } from './services.ts';

const [ip = '', members = '', file = ''] = process.argv.slice(2);
const BASE = '/nacos/v1/ns/raft';
const TICK_MS = 50;
const PUBLISH_TIMEOUT_MS = 5_000;
/** Tomcat uses a thread per request, so requests within this window may be reordered. */
const THREADS_MS = 20;

/** A line of the peer's storage file. Each line records one change to a datum or to the term. */
type Line = {
  readonly key: string;
  readonly timestamp: number;
  readonly value: string | null;
  readonly term: number;
};

const world = load();
const services = new Services();
// In sorted order, the services come before their instance lists.
for (const key of [...world.datums.keys()].sort()) notify(key);
/** Serializes writes. Each write holds the lock while it waits for a quorum. */
let lock: Promise<unknown> = Promise.resolve();
let requests = 0;

function load(): World {
  const datums = new Map<string, { timestamp: number; value: string | null }>();
  const lines = existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
  const stored = lines.map((line) => JSON.parse(line) as Line);
  for (const { key, timestamp, value } of stored) {
    if (value === null) datums.delete(key);
    else datums.set(key, { timestamp, value });
  }
  const term = stored.at(-1)?.term ?? 0;
  const dues = () => ({ leaderDueMs: Math.random() * 15_000, heartbeatDueMs: Math.random() * 5_000 });
  const fresh = (peer: string) =>
    ({ voteFor: null, term: peer === ip ? term : 0, state: 'FOLLOWER', ...dues() }) as const;
  const peers = Object.fromEntries(members.split(',').map((peer) => [peer, fresh(peer)]));
  const rest = { standalone: false, version: '1.2.1', sendBeatOnly: false, localTerm: term, oldMembers: [] };
  return { local: ip, ...rest, ...loadState({ leader: null, peers }), datums, pending: new Map() };
}

/**
 * Runs one step, persists its changes and sends its requests. Commit and delete requests are not sent here:
 * `change` sends them while it holds the lock.
 */
function runStep(operation: Operation, transport: Step['transport'] = {}): Outcome {
  const draws = Array.from({ length: 8 }, () => Math.floor(Math.random() * 5_000));
  const step = { ...operation, draws, transport, outcome: {}, after: { leader: null, peers: {} } } as Step;
  const expectation = expect(world, step, new Set());
  const { stored, sent } = expectation.outcome;
  for (const line of stored) store(line.split(' ')[1] ?? '');
  for (const request of sent) if (!isChange(request)) void ask(request, expectation);
  return expectation.outcome;
}

function store(key: string): void {
  const { timestamp, value } = world.datums.get(key) ?? { timestamp: 0, value: null };
  appendFileSync(file, `${JSON.stringify({ key, timestamp, value, term: world.peers.get(ip)?.term })}\n`);
  notify(key);
}

function notify(key: string): void {
  const value = world.datums.get(key)?.value;
  if (value) services.onChange(key, value);
}

const isChange = ({ what }: Sent): boolean => what === 'commit' || what === 'delete';

// ---- Outgoing requests

/** Sends a request, and handles the answer as another step. */
async function ask(request: Sent, { asked, beat }: Pick<Expectation, 'asked' | 'beat'>): Promise<boolean> {
  const { to, what, peer } = request;
  const id = ++requests;
  const term = peer?.term ?? 0;
  world.pending.set(id, {
    target: to,
    what,
    term,
    captured: asked.get(to) ?? null,
    beat,
    isForgotten: false,
  });
  try {
    const response = await fetch(`http://${to}${BASE}/${pathOf(request)}`, bodyOf(request));
    const text = await response.text();
    const body = what === 'datums' && response.ok ? JSON.stringify(readDatums(text)) : text;
    runStep({ op: 'peerReply', in: { request: id, status: response.status, body } });
    return response.ok;
  } catch {
    if (world.pending.has(id)) runStep({ op: 'peerReplyError', in: { request: id } });
    return false;
  }
}

function pathOf({ what, peer, about }: Sent): string {
  if (what === 'vote') return `vote?encoding=UTF-8&vote=${encodeURIComponent(formatPeer(peer))}&nofix=1&`;
  if (what === 'datums') return `datum?keys=${encodeURIComponent((about as string[]).join(','))}`;
  return isChange({ what } as Sent) ? 'datum/commit' : what;
}

function bodyOf({ what, peer, about }: Sent): RequestInit {
  const headers = { 'user-agent': 'Nacos-Server', 'content-type': 'application/json; charset=UTF-8' };
  if (what === 'vote') return { method: 'POST', headers };
  if (what === 'beat') {
    const beat = `{"peer":${formatPeer(peer)},"datums":${JSON.stringify(about)}}`;
    return { method: 'POST', headers, body: gzipSync(JSON.stringify({ beat })) };
  }
  if (!isChange({ what } as Sent)) return { headers };
  const body = `{"datum":${formatDatum(about as Datum)},"source":${formatPeer(peer)}}`;
  return { method: what === 'commit' ? 'POST' : 'DELETE', headers, body };
}

/**
 * Handles a client's write. A leader applies the write and waits for a quorum. A follower forwards the write
 * to the leader.
 */
async function change(method: 'POST' | 'DELETE', key: string, value: string | null): Promise<void> {
  const { leader } = world;
  if (leader === null) throw new Error('java.lang.NullPointerException: null');
  if (leader.ip !== ip) {
    const query = method === 'POST' ? '' : `?key=${encodeURIComponent(encodeURIComponent(key))}`;
    const body = method === 'POST' ? `{"key":${JSON.stringify(key)},"value":${value}}` : null;
    const response = await fetch(`http://${leader.ip}${BASE}/datum${query}`, { method, body });
    if (!response.ok) throw new Error(`leader failed, caused by: ${await response.text()}`);
    return;
  }
  const allAccept = Object.fromEntries([...world.peers.keys()].map((peer) => [peer, '200']));
  const operation =
    value === null ? { op: 'signalDelete', in: { key } } : { op: 'signalPublish', in: { key, value } };
  const { result, sent } = runStep(operation as never, allAccept);
  if ('error' in result) throw new Error(`java.lang.IllegalStateException: ${result.error}`);
  const acks = sent.filter(isChange).map((request) => ask(request, { asked: new Map(), beat: null }));
  if (value !== null && !(await majorityOf(acks)))
    throw new Error(
      `java.lang.IllegalStateException: data publish failed, caused failed to notify majority, key=${key}`,
    );
}

function majorityOf(acks: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    let missing = Math.floor(world.peers.size / 2);
    const count = (isAccepted: boolean): void => {
      if (isAccepted && --missing === 0) resolve(true);
    };
    for (const each of acks) void each.then(count);
    setTimeout(() => resolve(missing <= 0), PUBLISH_TIMEOUT_MS);
  });
}

// ---- Incoming requests

async function answer(request: IncomingMessage): Promise<string> {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://original');
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const body = Buffer.concat(chunks);
  switch (`${request.method} ${pathname.slice(BASE.length + 1)}`) {
    case 'POST vote':
      return runAndReply({ op: 'receivedVote', in: { remote: JSON.parse(searchParams.get('vote') ?? '') } });
    case 'POST beat': {
      const { beat } = JSON.parse(decoded(decoded(gunzipSync(body).toString()))) as { beat: string };
      return runAndReply({ op: 'receivedBeat', in: { beat: JSON.parse(beat) } });
    }
    case 'GET peer':
      return runAndReply({ op: 'getPeer' });
    case 'GET leader':
      return JSON.stringify({ leader: world.leader === null ? 'null' : formatPeer(world.leader) });
    // This route stands in for the client API.
    case 'GET instances':
      return JSON.stringify(services.list(searchParams.get('service') ?? ''));
    case 'GET state':
      return `{"services":0,"peers":[${[...world.peers.values()].map(formatPeer)}]}`;
    case 'GET datum': {
      const { result } = runStep({ op: 'datumGet', in: { keys: searchParams.get('keys') ?? '' } });
      if ('error' in result) throw new Error(result.error);
      return `[${(result.value as (Datum | null)[]).map((datum) => (datum === null ? 'null' : formatDatum(datum)))}]`;
    }
    case 'POST datum/commit': {
      await delay(Math.random() * THREADS_MS);
      const { datum, source } = JSON.parse(decoded(body.toString()));
      const value = readAsFastjson(datum.key, JSON.stringify(datum.value));
      return runAndReply({ op: 'onPublish', in: { datum: { ...datum, value: value as never }, source } });
    }
    case 'DELETE datum/commit': {
      const { datum, source } = JSON.parse(decoded(decoded(body.toString())));
      return runAndReply({ op: 'onDelete', in: { key: datum.key, source } });
    }
    case 'POST datum': {
      const { key, value } = JSON.parse(decoded(body.toString()));
      return withLock(() => change('POST', key, readAsFastjson(key, JSON.stringify(value))));
    }
    case 'DELETE datum':
      return withLock(() => change('DELETE', decoded(searchParams.get('key') ?? ''), null));
    default:
      throw new Error('not found');
  }
}

function runAndReply(operation: Operation): string {
  const { result } = runStep(operation);
  if ('error' in result) throw new Error(result.error);
  return result.value === null ? 'ok' : formatPeer(result.value as PeerSnapshot);
}

async function withLock(act: () => Promise<void>): Promise<string> {
  const done = lock.then(act);
  lock = done.catch(() => {});
  await done;
  return 'ok';
}

// ---- JSON encoding. The value of a datum is kept as a JSON string.

type Datum = { readonly key: string; readonly timestamp: number; readonly value: string | null };

const formatDatum = ({ key, timestamp, value }: Datum): string =>
  `{"key":${JSON.stringify(key)},"timestamp":${timestamp},"value":${value}}`;

/**
 * Encodes a peer. If the peer has not voted yet, `voteFor` is an empty string, which is what a restarted
 * Nacos peer sends.
 */
const formatPeer = (peer: PeerSnapshot | null): string =>
  JSON.stringify({ ...peer, voteFor: peer?.voteFor ?? '' });

const decoded = (text: string): string => decodeURIComponent(text.replaceAll('+', ' '));

/** Parses fetched datums. If fastjson rejects one value, the whole batch is lost. */
function readDatums(text: string): readonly (Datum | null)[] {
  const datums = JSON.parse(text) as readonly ({ key: string; timestamp: number; value: unknown } | null)[];
  return datums.map((datum) =>
    datum === null ? null : { ...datum, value: readAsFastjson(datum.key, JSON.stringify(datum.value)) },
  );
}

createServer({ maxHeaderSize: 8_192 }, async (request, response) => {
  const type = 'application/json;charset=UTF-8';
  try {
    const text = await answer(request);
    response.writeHead(200, { 'content-type': type }).end(text);
  } catch (error) {
    const { message } = error as Error;
    const status = /^(out of date beat|invalid state|Param|URI)/.test(message) ? 400 : 500;
    response.writeHead(status, { 'content-type': type }).end(message);
  }
}).listen(Number(ip.split(':')[1]), '127.0.0.1', () => process.send?.('ready'));

setInterval(() => {
  runStep({ op: 'masterElectionTick', in: { times: 1 } });
  runStep({ op: 'heartBeatTick', in: { times: 1 } });
}, TICK_MS);
endWithParent();
