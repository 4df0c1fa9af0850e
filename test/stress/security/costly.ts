import { once } from 'node:events';
import { connect } from 'node:net';
import { gzipSync } from 'node:zlib';
import { WebSocket } from 'ws';
import { post } from '../fuzz/raw.ts';
import { long, nameOf } from './long.ts';

/** A resource exhaustion case: input that is cheap to send and expensive to process. */
export interface CostlyInput {
  readonly name: string;
  readonly over: 'http' | 'host' | 'websocket' | 'nacos';
  /** Sends the input to the node at `ip`. Resolves when the node has responded or closed the connection. */
  readonly send: (ip: string) => Promise<unknown>;
}

/** Just below the default body limit, in bytes. */
const LARGEST = 1_048_000;
const TYPE = 'application/vnd.raftbeat+json';
const PEER = '{"ip":"x:1","state":"LEADER","term":9,"voteFor":null,"leaderDueMs":1,"heartbeatDueMs":1}';
const REVISION = '{"term":1,"seq":1}';
const DATA = `"prev":${REVISION},"committed":${REVISION},"membersRevision":{"term":0,"seq":0}`;
const BEATS = '"ip":"m:1","process":1,"leaderTimeoutMs":500,"sentAt":1,"since":0,"version":1';

function body(type: string, text: string, path = '/raft'): Buffer {
  return post(`${path}/${type}`, { 'content-type': TYPE, 'content-length': String(text.length) }, text);
}

/** Returns the longest JSON list of generated parts that fits into a request body. */
function largest(part: (at: number) => string, head = '[', tail = ']'): string {
  return long(LARGEST - head.length - tail.length - part(999_999).length, part, head, tail);
}

/**
 * Returns JSON objects nested `levels` deep. Each has many fields, and all of the closing braces come at the
 * end.
 */
function nested(levels: number): string {
  const fields = long(60_000, (at) => `"${nameOf(at)}":0`, '', '');
  return `{${fields},"in":`.repeat(levels) + 0 + '}'.repeat(levels);
}

/** Request bodies, each named after the content that makes it expensive. */
const BODIES: readonly (readonly [name: string, type: string, text: string])[] = [
  ['nested lists', 'beat', '['.repeat(LARGEST / 2) + ']'.repeat(LARGEST / 2)],
  ['objects, each with a new field', 'beat', largest((at) => `{"${nameOf(at)}":0}`)],
  ['empty objects', 'beat', largest(() => '{}')],
  ['large nested objects', 'beat', nested(16)],
  ['short strings', 'beat', largest((at) => `"${nameOf(at)}"`)],
  [
    'keys',
    'beat',
    largest((at) => `{"key":"${at}","timestamp":1}`, `{"type":"beat","peer":${PEER},"datums":[`, ']}'),
  ],
  [
    'writes in a batch',
    'beat',
    largest(
      (at) => `{"key":"${at}","timestamp":1}`,
      `{"type":"beat","peer":${PEER},"datums":[],"data":{${DATA},"batches":[{"revision":{"term":1,"seq":2},"ops":[`,
      ']}]}}',
    ),
  ],
  [
    'forwarded writes',
    'writes',
    long(215_000, () => '{"number":1,"key":"a"}', '{"type":"writes","process":1,"term":3,"writes":[', ']}'),
  ],
];
const UNKNOWN_GROUPS = largest(
  (at) => `{"group":"${at}","term":1}`,
  `{"type":"beats",${BEATS},"unled":[],"led":[`,
  ']}',
);

/** Sends `data`, and waits until a response begins or the connection closes. */
async function sendRaw(ip: string, data: string | Buffer): Promise<void> {
  const [host, port] = ip.split(':');
  const socket = connect(Number(port), host).on('error', () => {});
  const over = new Promise<unknown>((resolve) => socket.once('data', resolve).once('close', resolve));
  socket.write(data);
  await over;
  socket.destroy();
}

async function openWebSocket(ip: string): Promise<WebSocket> {
  const headers = {
    'x-raftbeat-ip': 'x',
    'x-raftbeat-process': '1',
    'x-raftbeat-to': encodeURIComponent(ip),
  };
  const socket = new WebSocket(`ws://${ip}/raft/link`, { headers });
  socket.on('error', () => {});
  await once(socket, 'open');
  return socket;
}

/**
 * Returns a function that sends `count` messages over one connection, then waits until all have arrived or
 * the connection closes.
 */
function flood(count: number, send: (socket: WebSocket) => void): CostlyInput['send'] {
  return async (ip) => {
    const socket = await openWebSocket(ip);
    const over = Promise.race([once(socket, 'pong'), once(socket, 'close')]);
    for (let at = 0; at < count && socket.readyState === socket.OPEN; at++) send(socket);
    if (socket.readyState === socket.OPEN) socket.ping();
    await over;
    socket.terminate();
  };
}

/** Just below the default limit for a decompressed Nacos body, in bytes. */
const LARGEST_NACOS_BODY = 8_380_000;
const key = (at: number) => `com.alibaba.nacos.naming.iplist.public##DEFAULT_GROUP@@service-${at}`;
const value = (items: string) =>
  `{"datum":{"key":"${key(0)}","timestamp":1,"value":{"a":${items}}},"source":${PEER}}`;
const nacosHeartbeat = (datums: string) =>
  gzipSync(JSON.stringify({ beat: `{"peer":${PEER},"datums":${datums}}` }));

/** Expensive requests in the Nacos wire format. */
const NACOS_BODIES: readonly (readonly [name: string, path: string, body: Buffer])[] = [
  ['8 kB that decompress to 8 MB', 'beat', gzipSync(Buffer.alloc(LARGEST_NACOS_BODY, '['))],
  [
    'a heartbeat with 60,000 keys',
    'beat',
    nacosHeartbeat(
      JSON.stringify(Array.from({ length: 60_000 }, (_, at) => ({ key: key(at), timestamp: at }))),
    ),
  ],
  [
    'a heartbeat of large nested objects',
    'beat',
    gzipSync(JSON.stringify({ beat: `{"peer":${PEER},"datums":${nested(100)}}` })),
  ],
  ['a heartbeat of short strings', 'beat', nacosHeartbeat(long(5_500_000, (at) => `"${nameOf(at)}"`))],
  ['a value of two million numbers', 'datum/commit', Buffer.from(value(`[${'0,'.repeat(2_000_000)}0]`))],
  ['a value of small objects', 'datum/commit', Buffer.from(value(long(4_194_000, () => '{"a":1}')))],
  [
    'a value of short strings',
    'datum/commit',
    Buffer.from(value(long(4_194_000, (at) => `"${nameOf(at)}"`))),
  ],
];

export const COSTLY_INPUTS: readonly CostlyInput[] = [
  ...BODIES.map(([name, type, text]) => ({
    name: `a body of ${name}`,
    over: 'http' as const,
    send: (ip: string) => sendRaw(ip, body(type, text)),
  })),
  {
    name: 'a body of unknown groups',
    over: 'host',
    send: (ip) => sendRaw(ip, body('beats', UNKNOWN_GROUPS)),
  },
  {
    name: 'a body in one-byte chunks',
    over: 'http',
    send: (ip) =>
      sendRaw(ip, post('/raft/beat', { 'transfer-encoding': 'chunked' }, '1\r\nx\r\n'.repeat(LARGEST))),
  },
  {
    name: '20,000 requests at once',
    over: 'http',
    send: (ip) => sendRaw(ip, 'GET / HTTP/1.1\r\nhost:\r\n\r\n'.repeat(20_000)),
  },
  {
    name: '50,000 small requests',
    over: 'websocket',
    send: flood(50_000, (socket) => socket.send('{"q":1}')),
  },
  {
    name: 'ten messages of large nested objects',
    over: 'websocket',
    send: flood(10, (socket) => socket.send(nested(16))),
  },
  {
    name: 'a message in fragments of one byte',
    over: 'websocket',
    send: flood(50_000, (socket) => socket.send(' ', { fin: false })),
  },
  { name: '50,000 pings', over: 'websocket', send: flood(50_000, (socket) => socket.ping()) },
  ...NACOS_BODIES.map(([name, path, body]) => ({
    name,
    over: 'nacos' as const,
    send: (ip: string) =>
      sendRaw(ip, post(`/nacos/v1/ns/raft/${path}`, { 'content-length': String(body.length) }, body)),
  })),
  {
    name: 'a form of fields',
    over: 'nacos',
    send: (ip) => sendRaw(ip, FORM),
  },
];

const FORM = post(
  '/nacos/v1/ns/raft/vote',
  { 'content-type': 'application/x-www-form-urlencoded', 'content-length': '65536' },
  'a&'.repeat(32_768),
);
