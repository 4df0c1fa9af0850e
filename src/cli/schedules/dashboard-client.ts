// Talks to a `dashboard()` handler, or to the status page of a node.
import { checkOption, RaftError } from '../../core/errors.ts';
import { asksForToken } from '../../observe/dashboard/challenge.ts';
import { isSendableToken, MIN_TOKEN_LENGTH } from '../../observe/dashboard/token.ts';
import { type HttpIncoming, RawHttpClient } from '../../transports/http/client.ts';
import { mediaType } from '../../transports/http/wire.ts';
import { isLoopback } from '../../transports/shared/endpoint.ts';
import { tryParseJson } from '../../wire/parse-json.ts';
import type { SchedulesRequest } from '../../wire/schedules.ts';
import { type Address, readAddress, redactUrl } from '../address.ts';
import { httpOptions, httpsAdviceFor, withTimeout } from '../client.ts';
import type { ClientOptions } from '../options.ts';
import { errorIn, lostReply } from './replies.ts';

const SIGN_IN_ADVICE =
  'pass valid credentials with --header "Authorization: Basic ..." or --header "Cookie: ..."';

interface Answer extends HttpIncoming {
  /** The parsed body, or null. */
  readonly reply: unknown;
}

type Send = (method: 'GET' | 'POST', path: string, query: string) => Promise<Answer>;

/**
 * Returns the token without surrounding whitespace.
 *
 * @throws RaftError `BAD_OPTION` naming `source`, never the token
 */
export function checkToken(source: string, text: string): string {
  const isValid = text.length >= MIN_TOKEN_LENGTH && isSendableToken(text);
  checkOption(source, isValid, `a token of at least ${MIN_TOKEN_LENGTH} printable ASCII characters`);
  return text.trim();
}

/** Returns the undecoded reply. @throws RaftError if the request fails */
export async function askDashboard(
  url: string,
  options: ClientOptions & { readonly headers: Readonly<Record<string, string>> },
  token: string | undefined,
  request: SchedulesRequest,
): Promise<unknown> {
  const address = readAddress(withScheme(url));
  const client = new RawHttpClient(httpOptions(address, options));
  const headers = {
    ...options.headers,
    'x-raftbeat': '1',
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const send: Send = async (method, path, query) => {
    const outgoing = { method, path: `${path}?${query}`, headers, body: '' };
    const answer = await withTimeout(address, options, (signal) =>
      client.send(address.url, outgoing, signal),
    );
    return { ...answer, reply: tryParseJson(answer.body.toString()) };
  };
  try {
    // Read first, even for an action, so that a mistyped URL never sends a POST to another route.
    const { path, answer } = await find(address, send, request, token);
    const report = replyOf(address, answer, token);
    if (request.action !== undefined && Object(report).controls === false)
      throw new RaftError(
        'UNAUTHORIZED',
        `${address.url} is read-only; set controls: true in the options of dashboard(), or in the transport's ui option`,
      );
    return request.action === undefined
      ? report
      : replyOf(address, await act(address, send, path, request), token);
  } finally {
    client.close();
  }
}

/** Adds a missing scheme. A remote host without a port gets HTTPS, so that the token is not sent in clear text. */
function withScheme(url: string): string {
  if (url.includes('://')) return url;
  const [, host = '', port] = /^(\[.*?\]|[^:/]*)(?::(\d+))?/.exec(readAddress(url).url) ?? [];
  const isSecure = port === undefined ? !isLoopback(host.replace(/^\[|\]$/g, '')) : port === '443';
  return `${isSecure ? 'https' : 'http'}://${url}`;
}

/**
 * Finds the path that answers. Servers disagree about trailing slashes, and the address of a node stands for
 * its status page. Redirects are not followed, because they could lead the token to another host.
 */
async function find(
  address: Address,
  send: Send,
  { schedule }: SchedulesRequest,
  token: string | undefined,
): Promise<{ readonly path: string; readonly answer: Answer }> {
  const base = new URL(address.url).pathname.replace(/\/+$/, '');
  const query = schedule === undefined ? 'json' : `json&${queryOf({ schedule })}`;
  const answers: Answer[] = [];
  for (const path of new Set([base || '/', `${base}/`, `${address.path}/ui`])) {
    const answer = await send('GET', path, query);
    if (isFromDashboard(answer)) return { path, answer };
    answers.push(answer);
  }
  const advice = httpsAdviceFor(address, answers[0]?.status);
  throw new RaftError('BAD_REPLY', `${address.url} ${explain(answers, token)}${advice}`);
}

async function act(address: Address, send: Send, path: string, request: SchedulesRequest): Promise<Answer> {
  const { action, schedule, scheduledAtMs } = request;
  const scheduledAt = scheduledAtMs === undefined ? undefined : new Date(scheduledAtMs).toISOString();
  const cancel = request.cancel ? '1' : undefined;
  try {
    const answer = await send('POST', path, queryOf({ action, schedule, scheduledAt, cancel }));
    if (isFromDashboard(answer)) return answer;
    throw new RaftError(
      'BAD_REPLY',
      `a proxy or middleware at ${address.url} answered with status ${answer.status}`,
    );
  } catch (error) {
    throw lostReply(error as RaftError, request);
  }
}

function queryOf(parameters: Readonly<Record<string, string | undefined>>): string {
  const given = Object.entries(parameters).filter(
    (entry): entry is [string, string] => entry[1] !== undefined,
  );
  return String(new URLSearchParams(given));
}

function isFromDashboard({ status, reply, message }: Answer): boolean {
  if (status === 401) return asksForToken(message.headers['www-authenticate'], reply);
  if (status === 200) return ['kind', 'action'].some((field) => field in Object(reply));
  const error = errorIn(reply);
  // A transport answers an unknown path with 404, too.
  return error !== null && (status !== 404 || error.code === 'BAD_TARGET');
}

function replyOf({ url }: Address, { status, reply }: Answer, token: string | undefined): unknown {
  const error = errorIn(reply);
  if (status !== 401) {
    if (error === null) return reply;
    throw error;
  }
  const problem = token === undefined ? 'requires a token' : 'rejected the token';
  throw new RaftError(
    'UNAUTHORIZED',
    `${url} ${problem}; set RAFTBEAT_UI_TOKEN to the dashboard's token, or pass --token-file`,
  );
}

/** Says what answered instead of a dashboard. */
function explain(answers: readonly Answer[], token: string | undefined): string {
  if (answers.some(({ status, body }) => status === 200 && body.includes('<title>raftbeat')))
    return 'answered with the page instead of its data; check that no proxy drops the query string';
  const { status, message } = answers[0] as Answer;
  if (status === 401 || status === 403)
    return `is behind a proxy or middleware that answered with status ${status}; ${SIGN_IN_ADVICE}`;
  if (answers.some(({ reply }) => errorIn(reply) !== null)) {
    const unset = token === undefined ? '' : 'leave out the token (RAFTBEAT_UI_TOKEN or --token-file), and ';
    return `is a node without a status page; ${unset}set RAFTBEAT_SECRET to the cluster's secret, or pass --secret-file`;
  }
  const { location } = message.headers;
  if (location !== undefined)
    return `redirects to ${redactUrl(location)}; use the dashboard's final URL or, if that is a sign-in, ${SIGN_IN_ADVICE}`;
  return `did not answer as a raftbeat dashboard: status ${status}, content-type '${mediaType(message)}'`;
}
