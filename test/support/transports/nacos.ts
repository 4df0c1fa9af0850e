import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { RaftRequest } from 'raftbeat';
import { type NacosIncoming, readRequest } from '../../../src/transports/nacos/requests.ts';
import { decodeRequest } from '../../../src/wire/decode.ts';
import { parseJson } from '../../../src/wire/parse-json.ts';

export const BASE = '/nacos/v1/ns/raft';

/** A recorded request and response. */
export interface Recording {
  readonly name: string;
  readonly at: string;
  readonly method: string;
  readonly path: string;
  readonly query: string | null;
  readonly queryDecoded?: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly bodyBase64: string;
  readonly bodyDecoded: Readonly<Record<string, unknown>> | null;
  readonly beatDecoded?: unknown;
  readonly status: number;
  readonly responseHeaders: Readonly<Record<string, string | null>>;
  readonly responseBody: string;
  readonly responseDecoded?: unknown;
}

const root = fileURLToPath(new URL('../../../', import.meta.url));
/** Loads the recordings in `folder`, if it exists. */
export function recordingsIn(folder: string): readonly Recording[] {
  if (!existsSync(folder)) return [];
  const files = readdirSync(folder).filter((file) => file.endsWith('.json'));
  return files.map((file) => ({
    name: file.replace(/\.json$/, ''),
    ...(JSON.parse(readFileSync(join(folder, file), 'utf8')) as Omit<Recording, 'name'>),
  }));
}

/** The sample of recordings that is checked into this repository. */
export const SAMPLE = recordingsIn(join(root, 'test/support/fixtures/nacos-wire'));

/** Returns the path without the Nacos prefix. */
export const endOf = ({ path }: Pick<Recording, 'path'>): string => path.slice(BASE.length + 1);

export function incomingOf({ query, bodyBase64, headers }: Recording): NacosIncoming {
  return {
    query: new URLSearchParams(query ?? ''),
    body: Buffer.from(bodyBase64, 'base64'),
    isForm: (headers['content-type'] ?? '').startsWith('application/x-www-form-urlencoded'),
    isForwarded: false,
    bodyLimitBytes: 1_000_000,
    parse: async (text) => parseJson(text),
  };
}

/** Decodes and validates a recorded request. */
export async function requestOf(recording: Recording): Promise<RaftRequest> {
  return decodeRequest(await readRequest(recording.method, endOf(recording), incomingOf(recording)));
}

/** Mimics `java.net.URLDecoder`, which Nacos applies even to unencoded bodies. */
export const urlDecode = (text: string): string => decodeURIComponent(text.replaceAll('+', ' '));

export interface Answer {
  readonly status: number;
  readonly type: string;
  readonly text: string;
}

/** Sends a raw HTTP request. */
export async function send(
  ip: string,
  method: string,
  path: string,
  { body = Buffer.alloc(0), headers = {} }: { body?: Buffer; headers?: Record<string, string> } = {},
): Promise<Answer> {
  const [host, port] = ip.split(':');
  const length = body.length === 0 ? {} : { 'content-length': String(body.length) };
  const outgoing = httpRequest({
    host,
    port,
    method,
    path,
    agent: false,
    headers: { ...headers, ...length },
  });
  outgoing.end(body);
  const [response] = await once(outgoing, 'response');
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  const type = String(response.headers['content-type'] ?? '');
  return { status: response.statusCode, type, text: Buffer.concat(chunks).toString() };
}
