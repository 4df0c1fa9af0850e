import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { errorField } from '../../runtime/errors.ts';
import type { HttpOutgoing } from '../http/client.ts';
import { peerFields, urlProofJson, wirePeer } from './json.ts';

const gzip = promisify(zlib.gzip);
const gunzip: (body: Buffer, options: zlib.ZlibOptions) => Promise<Buffer> = promisify(zlib.gunzip);

/**
 * Marks a forwarded request, to prevent forwarding loops between raftbeat nodes. Nacos ignores this header.
 */
export const FORWARDED_HEADER = 'raftbeat-forwarded';

/**
 * While a Nacos server is starting, it answers 503 to every client except its peers. It recognizes its peers
 * by the prefix of this `User-Agent` value.
 */
const USER_AGENT = 'Nacos-Server:1.2.1';
const JSON_TYPE = 'application/json; charset=UTF-8';
const NO_BODY = Buffer.alloc(0);

export interface NacosIncoming {
  readonly query: URLSearchParams;
  readonly body: Buffer;
  readonly isForm: boolean;
  readonly isForwarded: boolean;
  readonly bodyLimitBytes: number;
  /** Parses JSON. @throws SyntaxError if it is invalid */
  readonly parse: (text: string) => Promise<unknown>;
}

/** Converts a Nacos request to a raftbeat request without validating its fields. */
type Read = (incoming: NacosIncoming) => Promise<unknown>;

/** Decoders by method and route. */
const READERS: Readonly<Record<string, Read>> = {
  'POST vote': async (incoming) => ({
    type: 'vote',
    peer: peerFields(await parse('vote', required('vote', incoming), incoming)),
  }),
  'POST beat': readBeat,
  'GET peer': async () => ({ type: 'peer' }),
  'GET leader': async () => ({ type: 'leader' }),
  'GET state': async () => ({ type: 'state' }),
  'GET datum': async (incoming) => ({
    type: 'nacosGet',
    keys: fullyDecoded(required('keys', incoming)).split(','),
  }),
  'POST datum/commit': async (incoming) => {
    const { datum, source } = fieldsOf('body', await json(incoming));
    return { type: 'nacosCommit', datum, source: peerFields(source) };
  },
  'DELETE datum/commit': async (incoming) => {
    const { datum, source } = fieldsOf('body', await json(incoming));
    return { type: 'nacosDelete', key: fieldsOf('datum', datum)['key'], source: peerFields(source) };
  },
  'POST datum': async (incoming) => {
    const { key, value } = fieldsOf('body', await json(incoming));
    return { type: 'nacosPublish', key, value, forwarded: incoming.isForwarded };
  },
  'DELETE datum': async (incoming) => ({
    type: 'nacosRemove',
    key: fullyDecoded(required('key', incoming)),
    // A Nacos follower marks the delete that it forwards with `nofix=1`, and not with a `key` header.
    forwarded: incoming.isForwarded || incoming.query.get('nofix') === '1',
  }),
};

/** Returns the HTTP methods that a route accepts. */
export function methodsOf(path: string): readonly string[] {
  const ends = Object.keys(READERS).map((known) => known.split(' ') as [string, string]);
  return ends.filter(([, end]) => end === path).map(([method]) => method);
}

/**
 * Decodes a Nacos request. The receiver must validate its fields.
 *
 * @throws RaftError `BAD_REQUEST`, `TOO_LARGE`
 */
export async function readRequest(method: string, path: string, incoming: NacosIncoming): Promise<unknown> {
  const read = Object.hasOwn(READERS, `${method} ${path}`) ? READERS[`${method} ${path}`] : undefined;
  if (read === undefined) throw new RaftError('BAD_REQUEST', `unknown route: ${method} ${path}`);
  return read(incoming);
}

/**
 * Encodes `request` in the Nacos format, under the path prefix `base`.
 *
 * @throws RaftError `UNSUPPORTED` for request types that Nacos does not have
 */
export async function writeRequest(base: string, request: RaftRequest): Promise<HttpOutgoing> {
  switch (request.type) {
    case 'vote': {
      const vote = urlEncode(JSON.stringify(wirePeer(request.peer)));
      return write('POST', `${base}/vote?encoding=UTF-8&vote=${vote}&nofix=1&`);
    }
    case 'beat': {
      const beat = urlProofJson({ peer: wirePeer(request.peer), datums: request.datums });
      const body = await gzip(JSON.stringify({ beat }));
      return write('POST', `${base}/beat`, body, { 'content-encoding': 'gzip' });
    }
    case 'peer':
    case 'leader':
    case 'state':
      return write('GET', `${base}/${request.type}`);
    case 'nacosGet':
      return write('GET', `${base}/datum?keys=${urlEncode(request.keys.join(','))}`);
    case 'nacosCommit': {
      const { datum, source } = request;
      const body = urlProofJson({ datum, source: wirePeer(source) });
      return write('POST', `${base}/datum/commit`, Buffer.from(body), { key: keyHeader(datum.key) });
    }
    case 'nacosDelete': {
      const { key, source } = request;
      const body = urlProofJson({ datum: { key, timestamp: 0 }, source: wirePeer(source) });
      return write('DELETE', `${base}/datum/commit`, Buffer.from(body));
    }
    case 'nacosPublish': {
      const { key, value, forwarded = false } = request;
      // The `key` header also marks a publish as forwarded.
      const headers = forwarded ? { key: keyHeader(key), [FORWARDED_HEADER]: '1' } : {};
      return write('POST', `${base}/datum`, Buffer.from(urlProofJson({ key, value })), headers);
    }
    case 'nacosRemove': {
      const { key, forwarded = false } = request;
      const twice = urlEncode(urlEncode(key));
      const path = `${base}/datum?encoding=UTF-8&key=${twice}`;
      if (!forwarded) return write('DELETE', path);
      return write('DELETE', `${path}&nofix=1&`, NO_BODY, { [FORWARDED_HEADER]: '1' });
    }
    default:
      throw new RaftError('UNSUPPORTED', `Nacos does not support ${request.type} requests`);
  }
}

/** URL-encodes a string. As in Java, a lone surrogate becomes a question mark. */
function urlEncode(text: string): string {
  return encodeURIComponent(text.replaceAll(/\p{Surrogate}/gu, '?'));
}

/**
 * Escapes the characters that a header cannot carry. Changing the key in this way is safe: the header is only
 * a copy, and Nacos reads the key from the body.
 */
function keyHeader(key: string): string {
  return key.replaceAll(/[^ -~]+/g, urlEncode);
}

function write(
  method: string,
  path: string,
  body: Buffer = NO_BODY,
  headers: HttpOutgoing['headers'] = {},
): HttpOutgoing {
  const common = { 'user-agent': USER_AGENT, 'accept-charset': 'UTF-8' };
  const type = body.length > 0 ? { 'content-type': JSON_TYPE } : {};
  return { method, path, headers: { ...common, ...type, ...headers }, body };
}

async function readBeat(incoming: NacosIncoming): Promise<unknown> {
  if (!isGzip(incoming.body)) throw unreadable('the body must be gzip');
  const { beat } = fieldsOf('body', await json(incoming));
  if (typeof beat !== 'string') throw unreadable('beat must be a string');
  const { peer, datums } = fieldsOf('beat', await parse('beat', beat, incoming));
  return { type: 'beat', peer: peerFields(peer), datums };
}

/** Reads a parameter from the query string or form body. */
function required(name: string, { query, body, isForm }: NacosIncoming): string {
  const value = query.get(name) ?? (isForm ? new URLSearchParams(body.toString()).get(name) : null);
  if (value !== null && value !== '') return value;
  throw new RaftError('BAD_REQUEST', `Param '${name}' is required.`);
}

/** The maximum number of times that a parameter may be URL-encoded. */
const MAX_ENCODED = 3;

/** Peers encode parameters once or twice, so decode repeatedly, as Nacos 1.3.2 does. */
function fullyDecoded(text: string): string {
  let decoded = text;
  try {
    for (let round = 0; round < MAX_ENCODED; round++) decoded = decodeURIComponent(decoded);
  } catch {
    return decoded;
  }
  return decoded;
}

/**
 * Parses the body. The `Content-Encoding` header is ignored, because Nacos labels some uncompressed bodies as
 * gzip.
 */
async function json(incoming: NacosIncoming): Promise<unknown> {
  const { body, bodyLimitBytes } = incoming;
  const plain = isGzip(body) ? await inflate(body, bodyLimitBytes) : body;
  return parse('body', plain.toString(), incoming);
}

function isGzip(body: Buffer): boolean {
  return body[0] === 0x1f && body[1] === 0x8b;
}

/** Bodies are decompressed one at a time, because even a small body can expand to the full size limit. */
let inflateQueue: Promise<unknown> = Promise.resolve();

function inflate(body: Buffer, maxOutputLength: number): Promise<Buffer> {
  const result = inflateQueue.then(() => decompress(body, maxOutputLength));
  inflateQueue = result.catch(() => {});
  return result;
}

async function decompress(body: Buffer, maxOutputLength: number): Promise<Buffer> {
  try {
    return await gunzip(body, { maxOutputLength });
  } catch (cause) {
    if (errorField(cause, 'code') === 'ERR_BUFFER_TOO_LARGE') {
      throw new RaftError('TOO_LARGE', `the body is larger than ${maxOutputLength} bytes`, { cause });
    }
    throw unreadable('the body is not valid gzip', cause);
  }
}

async function parse(name: string, text: string, incoming: NacosIncoming): Promise<unknown> {
  try {
    return await incoming.parse(text);
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    throw unreadable(`${name} is not JSON`, cause);
  }
}

function fieldsOf(name: string, value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  throw unreadable(`${name} must be an object`);
}

/**
 * Creates the error for an unparsable request. The error always has a `cause`, which makes `writeRefusal`
 * send status 500, as Nacos does.
 */
function unreadable(message: string, cause: unknown = message): RaftError {
  return new RaftError('BAD_REQUEST', message, { cause });
}
