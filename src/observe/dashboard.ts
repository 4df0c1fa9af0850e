/** @module raftbeat/dashboard */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import { checkOption, type ErrorReply, RaftError } from '../core/errors.ts';
import type { RaftHost } from '../host/host.ts';
import type { Elector } from '../runtime/elector.ts';
import { type Operations, operationsOf } from '../runtime/operations/operations.ts';
import { refusePlaceholders } from '../runtime/options/secret-mistakes.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { reasonOf } from '../runtime/reason.ts';
import { type PageRequest, pageRequestOf, queryOf, respond } from './dashboard/respond.ts';
import type { PageResponse } from './dashboard/responses.ts';
import { GOOD_TOKEN, isSendableToken, MIN_TOKEN_LENGTH } from './dashboard/token.ts';

export type {
  ActionReply,
  JobsReport,
  MembersReport,
  ScheduleAction,
  ScheduleReport,
  UnreadableState,
} from '../wire/schedules.ts';

const AUTHORIZE_TIMEOUT_MS = 10_000;

const ANSWERED_FIRST =
  "the application answered 404 before the dashboard could respond. In Koa, return the handler's result from your middleware, or set ctx.respond = false";

/**
 * Options for {@link dashboard}. Set `token` or `authorize`. If you set both, a request must pass both.
 *
 * @typeParam FrameworkRequest the type of request that `authorize` receives
 */
export interface DashboardOptions<FrameworkRequest = IncomingMessage> {
  /**
   * An access token of at least 16 ASCII characters; surrounding whitespace is ignored. The page asks for it,
   * and other clients send it as `Authorization: Bearer ...`. While `controls` is off, `?token=...` also works.
   * Behind Basic authentication, use `authorize` instead, because a token needs the same header.
   */
  readonly token?: string | undefined;

  /**
   * Decides whether a request may read the data (`'view'`) or change a schedule (`'control'`). Only a result
   * of exactly `true` within 10 s allows it. It receives the request that the handler was called with, so
   * annotate the parameter to get the type of Express or Fetch. An exception denies the request and emits an
   * `AUTHORIZE_FAILED` warning.
   *
   * With `controls`, one GET request of the page per minute is also checked for `'control'`, and the result shows or
   * hides the buttons.
   *
   * With `express-session`, read `request.session`. With `handler.fetch`, use `request.headers.get('cookie')`.
   */
  readonly authorize?:
    | ((request: FrameworkRequest, access: 'view' | 'control') => boolean | PromiseLike<boolean>)
    | undefined;

  /**
   * Whether clients may run, pause and resume schedules, and cancel runs. A cancel is sent as `action=pause` with
   * `cancel=1`, so whoever may pause may also cancel.
   *
   * @default false
   */
  readonly controls?: boolean | undefined;
}

/** A request handler that answers on any path. It reads no request body. */
export interface Dashboard {
  /**
   * Serves a request of `node:http`, Express or NestJS. In Fastify, pass `request.raw` and `reply.hijack().raw`.
   * In Koa, pass `ctx.req` and `ctx.res`, and return the result from your middleware.
   */
  (request: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse): void;
  /** Serves a request of the Fetch API, as in a Next.js route. The function is bound, and never rejects. */
  readonly fetch: (request: Request) => Promise<Response>;
}

/**
 * Returns a handler for a page that shows the leader, the jobs in trouble and each schedule's recent attempts
 * with their errors. `raftbeat schedules` can use the same URL, and `?json` returns a `JobsReport`.
 *
 * The page polls once a second while it is visible. After an HTTP 429, it polls at most once every 15 s until it
 * is reloaded.
 *
 * @param raft a `RaftNode`, `Replica`, `RaftGroup` or `RaftHost`
 * @throws RaftError `BAD_OPTION` if an option is invalid, or if there is neither `token` nor `authorize`
 *
 * @example
 * ```ts
 * import express from 'express';
 * import { dashboard } from 'raftbeat/dashboard';
 *
 * const app = express();
 * const token = process.env.RAFTBEAT_UI_TOKEN;
 * app.use('/jobs', dashboard(raft, { token, controls: true }));
 * ```
 */
export function dashboard<FrameworkRequest = IncomingMessage>(
  raft: Elector | RaftHost,
  options: DashboardOptions<FrameworkRequest>,
): Dashboard {
  const operations = operationsOf(raft) as Operations;
  checkOption('raft', operations !== undefined, 'a RaftNode, Replica, RaftGroup or RaftHost');
  const { token = null, authorize, controls = false } = validate(options);
  const serve = (request: PageRequest, original: unknown): Promise<PageResponse> =>
    respond(request, {
      token,
      controls,
      authorize:
        authorize &&
        ((access) => runAuthorize(() => authorize(original as FrameworkRequest, access), operations)),
      ask: (query) => operations.handle(query, { name: 'the dashboard', errors: true }),
    });
  let hasWarned = false;
  const warnIfNotFound = ({ headersSent, statusCode }: ServerResponse): void => {
    if (hasWarned || !headersSent || statusCode !== 404) return;
    hasWarned = true;
    operations.warn({ code: 'SUSPICIOUS_VALUE', message: ANSWERED_FIRST });
  };
  // Koa answers 404 unless its middleware returns a promise for the response. The promise never rejects, and the
  // declared result is `void`, so that other callers can ignore it.
  const handler = (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const expected =
      'a node:http response. In Fastify, pass reply.hijack().raw; in Koa, pass ctx.req and ctx.res; with a Fetch request, call .fetch(request)';
    checkOption('response', typeof response?.writeHead === 'function', expected);
    return serve(pageRequestOf(request), request)
      .then((answer) => {
        warnIfNotFound(response);
        send(response, answer);
      })
      .catch(() => void response.destroy());
  };
  const fetch = async (request: Request): Promise<Response> => {
    const { method, url } = request;
    const header = (name: string): string | undefined => request.headers.get(name) ?? undefined;
    const { status, headers, body } = await serve({ method, query: queryOf(url), header }, request);
    return new Response(method === 'HEAD' ? null : body, { status, headers });
  };
  // HTTP/2's compatibility API works alike, but TypeScript cannot call `writeHead` on a union of the two responses.
  return Object.assign(handler, { fetch }) as Dashboard;
}

function validate<FrameworkRequest>(
  options: DashboardOptions<FrameworkRequest>,
): DashboardOptions<FrameworkRequest> {
  checkOption(
    'options',
    typeof options === 'object' && options !== null,
    'an object with token or authorize',
  );
  const { token, authorize, controls } = options;
  checkUnknownOptions('dashboard', options, ['token', 'authorize', 'controls']);
  if (token === undefined && authorize === undefined)
    throw new RaftError(
      'BAD_OPTION',
      'dashboard requires token or authorize, but both are undefined. If the token comes from an environment variable, check that it is set',
    );
  const isToken =
    typeof token === 'string' && token.trim().length >= MIN_TOKEN_LENGTH && isSendableToken(token);
  const expected = `a string of at least ${MIN_TOKEN_LENGTH} printable ASCII characters, for example from "openssl rand -hex 32"`;
  checkOption('token', token === undefined || isToken, expected);
  if (token !== undefined) refusePlaceholders("the dashboard's token", [token], GOOD_TOKEN);
  checkOption('authorize', authorize === undefined || typeof authorize === 'function', 'a function');
  checkOption('controls', controls === undefined || typeof controls === 'boolean', 'true or false', controls);
  return options;
}

/** Returns null if the application allows the request. The client never sees the text of an exception. */
async function runAuthorize(authorize: () => unknown, { warn }: Operations): Promise<ErrorReply | null> {
  const { promise: timeout, reject } = Promise.withResolvers<never>();
  const expire = (): void => reject(new Error(`no result within ${AUTHORIZE_TIMEOUT_MS} ms`));
  const timer = setTimeout(expire, AUTHORIZE_TIMEOUT_MS);
  try {
    if ((await Promise.race([authorize(), timeout])) === true) return null;
    return { code: 'UNAUTHORIZED', message: "the application's authorize function denied this request" };
  } catch (error) {
    const message = `the dashboard denied a request, because its authorize function failed: ${reasonOf(error)}`;
    warn({ code: 'AUTHORIZE_FAILED', message });
    return {
      code: 'UNAUTHORIZED',
      message: "the application's authorize function failed; see the instance's log",
    };
  } finally {
    clearTimeout(timer);
  }
}

/** Writes the response, unless the client has disconnected or other code, such as a timeout, has answered. */
function send(response: ServerResponse, { status, headers, body }: PageResponse): void {
  if (response.headersSent || response.destroyed) return;
  response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) });
  response.end(body);
}
