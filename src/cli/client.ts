import { RaftError } from '../core/errors.ts';
import type { RaftRequest } from '../core/messages.ts';
import { errorField } from '../runtime/errors.ts';
import { AUTH_HEADER, HttpAuth, signableRead } from '../transports/http/auth.ts';
import {
  HttpClient,
  type HttpIncoming,
  RawHttpClient,
  type RawHttpClientOptions,
} from '../transports/http/client.ts';
import { describeBlocked } from '../transports/http/client-errors.ts';
import { BODY_LIMIT_BYTES, settingsOf } from '../transports/http/options.ts';
import { CONTENT_TYPE, mediaType } from '../transports/http/wire.ts';
import { AUTH_WINDOW_MS } from '../transports/shared/secret.ts';
import { REMOTE_ERROR_CODES, replyFields } from '../wire/error-reply.ts';
import type { Fields } from '../wire/fields.ts';
import { tryParseJson } from '../wire/parse-json.ts';
import { isReplayRejection } from '../wire/phrases.ts';
import { readView, type View } from '../wire/state-view.ts';
import type { Address } from './address.ts';
import { usageError } from './command.ts';
import { type ClientOptions, findSecret } from './options.ts';

/**
 * The error codes that an admin command can return, including failures of the node's own requests
 * to its peers.
 */
const FAILURES: ReadonlySet<string> = new Set([
  ...REMOTE_ERROR_CODES,
  'BAD_OPTION',
  'TIMEOUT',
  'UNREACHABLE',
  'BAD_REPLY',
  'ABORTED',
]);

const MAY_TAKE_EFFECT = '; the command may still take effect, so check with `raftbeat state`';
const USE_HTTPS = '; if it uses TLS, start its URL with https://';

/** Fetches and decodes a node's state. @throws RaftError if the request fails */
export async function fetchView(address: Address, clientOptions: ClientOptions): Promise<View> {
  return readView(await fetchState(address, clientOptions));
}

/**
 * Returns the undecoded `state` reply of a node or host. It looks for the secret only if the node asks for it.
 *
 * @throws RaftError if the request fails, or a usage error if the node has a secret and the command has none
 */
export async function fetchState(address: Address, clientOptions: ClientOptions): Promise<unknown> {
  const client = new RawHttpClient(httpOptions(address, clientOptions));
  const path = `${address.path}/state`;
  try {
    const { status, body } = await withTimeout(address, clientOptions, async (signal) => {
      const get = (headers = {}): Promise<HttpIncoming> =>
        client.send(address.url, { method: 'GET', path, headers, body: '' }, signal);
      const answer = await get();
      if (refusalIn(answer) === null) return answer;
      const signed = await get({ [AUTH_HEADER]: signRead(path, clientOptions) });
      const refusal = refusalIn(signed);
      if (refusal === null) return signed;
      throw new RaftError('UNAUTHORIZED', `the node rejected the signed request: ${refusal}`);
    });
    return parse(address, status, body);
  } finally {
    client.close();
  }
}

/** Returns the reason if a node, and not a sign-in check in front of it, has demanded authentication. */
function refusalIn({ message, status, body }: HttpIncoming): string | null {
  if (status !== 401 || mediaType(message) !== CONTENT_TYPE) return null;
  return String(Object(tryParseJson(body.toString())).message).slice(0, 200);
}

/** @throws RaftError `BAD_OPTION` without a secret */
function signRead(path: string, { secret, secretFile }: ClientOptions): string {
  const secrets = secret ?? findSecret(secretFile);
  if (secrets !== undefined) return new HttpAuth(secrets, AUTH_WINDOW_MS).sign(signableRead(path)).header;
  throw usageError(
    "the node shows its state only with the cluster's secret; set RAFTBEAT_SECRET or pass --secret-file",
  );
}

/**
 * Sends an admin command to the node `ip` and returns its reply.
 *
 * @throws RaftError if the command fails
 */
export async function sendAdminCommand(
  address: Address,
  clientOptions: ClientOptions,
  ip: string,
  command: Extract<RaftRequest, { readonly type: 'resign' | 'members' }>,
): Promise<Fields> {
  const { secret } = clientOptions;
  const { auth } = settingsOf(secret === undefined ? {} : { secret });
  const client = new HttpClient({ ...httpOptions(address, clientOptions), path: address.path, auth });
  try {
    const send = (signal: AbortSignal): Promise<unknown> => client.request(ip, command, signal);
    const reply = await withTimeout(address, clientOptions, send, MAY_TAKE_EFFECT);
    return replyFields(reply, FAILURES);
  } catch (cause) {
    if (!(cause instanceof RaftError)) throw cause;
    // The node has rejected the id. That is a failed command, whereas `BAD_OPTION` would exit as a usage error.
    if (cause.code === 'BAD_OPTION') throw new RaftError('BAD_TARGET', cause.message, { cause });
    if (!isReplayRejection(cause)) throw cause;
    throw new RaftError(cause.code, cause.message + MAY_TAKE_EFFECT, { cause });
  } finally {
    client.close();
  }
}

export function httpOptions(
  { endpoint, isTls }: Address,
  clientOptions: ClientOptions,
): RawHttpClientOptions {
  const { tls, bodyLimitBytes = BODY_LIMIT_BYTES } = clientOptions;
  return { address: () => endpoint, bodyLimitBytes, tls: isTls ? tls : null };
}

/** @param hint appended to the message of a `TIMEOUT` error */
export async function withTimeout<T>(
  { url, isTls }: Address,
  { timeoutMs, tls }: ClientOptions,
  ask: (signal: AbortSignal) => Promise<T>,
  hint = '',
): Promise<T> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    return await ask(signal);
  } catch (cause) {
    if (!signal.aborted) throw isTls ? cause : withHttpsAdvice(cause, tls);
    throw new RaftError('TIMEOUT', `${url} did not respond within ${timeoutMs} ms${hint}`, { cause });
  }
}

/**
 * A TLS server hangs up on plain HTTP. The TLS flags must not imply HTTPS, because a script may pass them to
 * nodes without TLS too.
 */
function withHttpsAdvice(error: unknown, tls: ClientOptions['tls']): unknown {
  if (!(error instanceof RaftError) || error.code !== 'UNREACHABLE') return error;
  const hasFlags = Object.keys(tls).length > 0;
  if (!hasFlags && errorField(error.cause, 'code') !== 'ECONNRESET') return error;
  const ignored = hasFlags ? ' (--ca, --cert and --key are otherwise ignored)' : '';
  return new RaftError(error.code, error.message + USE_HTTPS + ignored, { cause: error });
}

/** A TLS proxy such as nginx answers plain HTTP with status 400, instead of hanging up. */
export function httpsAdviceFor({ isTls }: Address, status: number | undefined): string {
  return !isTls && status === 400 ? USE_HTTPS : '';
}

function parse(address: Address, status: number, body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch (cause) {
    const problem = describeBlocked(status) ?? `is not a raftbeat node: status ${status}`;
    throw new RaftError('BAD_REPLY', `the server ${problem}${httpsAdviceFor(address, status)}`, { cause });
  }
}
