// The rules of the page's one URL, for `dashboard()` and for the transports' status page.
import type { IncomingMessage } from 'node:http';
import { type ErrorReply, RaftError, type RaftErrorCode, shortText } from '../../core/errors.ts';
import { isMisspelling } from '../../runtime/options/unknown-options.ts';
import { TOKEN_REFUSAL } from '../../wire/phrases.ts';
import { readAction, type SchedulesReply, type SchedulesRequest } from '../../wire/schedules.ts';
import { parseTime } from '../../wire/time.ts';
import { dataResponse, htmlResponse, type PageResponse } from './responses.ts';
import { isSameToken, presentedToken } from './token.ts';

/** A request in a form that is independent of the server's API. No request has a body. */
export interface PageRequest {
  readonly method: string;
  readonly query: URLSearchParams;
  readonly header: (name: string) => string | undefined;
}

export interface PageSettings {
  /** Null if no token is required. */
  readonly token: string | null;
  readonly controls: boolean;
  /** The application's own check of this request. It resolves with null or with a refusal, and never rejects. */
  readonly authorize?: ((access: 'view' | 'control') => Promise<ErrorReply | null>) | undefined;
  readonly ask: (request: SchedulesRequest) => Promise<SchedulesReply>;
}

const METHODS = ['GET', 'HEAD', 'POST'];

/** Any other code means that the elector or its store is unavailable, and maps to 503. */
const STATUSES: Readonly<Partial<Record<RaftErrorCode, number>>> = {
  BAD_REQUEST: 400,
  UNAUTHORIZED: 403,
  BAD_TARGET: 404,
  BUSY: 409,
  INTERNAL: 500,
};

export function pageRequestOf({ method = '', url = '', headers }: IncomingMessage): PageRequest {
  return { method, query: queryOf(url), header: (name) => headers[name]?.toString() };
}

export function queryOf(url: string): URLSearchParams {
  return new URLSearchParams(url.replace(/^[^?]*/, ''));
}

/** Whether a request asks for the HTML, which holds no data. */
export function asksForHtml({ method, query }: PageRequest): boolean {
  return (method === 'GET' || method === 'HEAD') && !query.has('json') && !query.has('action');
}

/** Answers a request. Never rejects. */
export async function respond(request: PageRequest, settings: PageSettings): Promise<PageResponse> {
  try {
    if (asksForHtml(request)) return htmlResponse(200);
    const refusal = checkMethod(request) ?? checkToken(request, settings);
    if (refusal !== null) return refusal;
    const isAction = request.method === 'POST';
    if (isAction) checkControl(request, settings);
    checkSite(request);
    const reply =
      (await settings.authorize?.(isAction ? 'control' : 'view')) ??
      (await settings.ask(isAction ? readActionQuery(request.query) : readReportQuery(request.query)));
    if ('code' in reply) return errorResponse(reply);
    return dataResponse(200, isAction ? reply : { ...reply, ...(await accessOf(request, settings)) });
  } catch (error) {
    // The client may be anonymous, so it does not get the text of an unexpected error.
    return errorResponse(
      error instanceof RaftError ? error : { code: 'INTERNAL', message: 'internal error' },
    );
  }
}

/** Tells the page whether to offer actions. Other clients find out when they act. */
async function accessOf({ query }: PageRequest, { controls, authorize }: PageSettings): Promise<object> {
  if (!controls || !query.has('access')) return { controls };
  return { controls, isViewOnly: authorize !== undefined && (await authorize('control')) !== null };
}

/** Returns a 401 response if the request lacks the token. */
export function checkToken(
  { header, query }: PageRequest,
  { token, controls }: Pick<PageSettings, 'token' | 'controls'>,
): PageResponse | null {
  // URLs end up in logs and browser histories, so a token that can change something is not accepted there.
  const presented = presentedToken(header('authorization'), controls ? null : query);
  if (token === null || isSameToken(presented, token)) return null;
  const advice = controls
    ? 'send it as "Authorization: Bearer ...", because ?token= is not accepted while controls are on'
    : 'send it as "Authorization: Bearer ...", or add ?token=... to the URL';
  return dataResponse(401, { code: 'UNAUTHORIZED', message: `${TOKEN_REFUSAL}; ${advice}` });
}

function checkMethod({ method, query }: PageRequest): PageResponse | null {
  if (method === 'POST' || (METHODS.includes(method) && !query.has('action'))) return null;
  const message = 'method not allowed: use GET for the page and its data, and POST for an action';
  return dataResponse(405, { code: 'BAD_REQUEST', message }, { allow: METHODS.join(', ') });
}

/** A form cannot send a custom header, and a script on another origin can do so only after a CORS preflight. */
function checkControl({ header }: PageRequest, { controls }: PageSettings): void {
  if (!controls)
    throw new RaftError('UNAUTHORIZED', 'this dashboard is read-only; set controls: true to allow actions');
  if (header('x-raftbeat') !== '1')
    throw new RaftError('UNAUTHORIZED', 'an action requires the header "x-raftbeat: 1"');
}

/**
 * Refuses the requests of other sites, which the application's CORS middleware may allow. `Origin` cannot be
 * compared with `Host` instead, because proxies rewrite `Host`.
 */
function checkSite({ method, header }: PageRequest): void {
  const site = header('sec-fetch-site');
  if (site === undefined || site === 'same-origin') return;
  // The site that links to the data cannot read it.
  if (method !== 'POST' && header('sec-fetch-mode') === 'navigate') return;
  throw new RaftError('UNAUTHORIZED', 'cross-site requests are not allowed');
}

function readReportQuery(query: URLSearchParams): SchedulesRequest {
  return {
    type: 'schedules',
    schedule: single(query, 'schedule'),
    ...(query.has('page') && { members: true }),
  };
}

function readActionQuery(query: URLSearchParams): SchedulesRequest {
  // Ignoring a misspelled time would start a run for the current time.
  const typo = [...query.keys()].find((name) => name !== 'scheduledAt' && isTimeParameter(name));
  if (typo !== undefined)
    throw new RaftError(
      'BAD_REQUEST',
      `there is no parameter ${shortText(typo)}; did you mean "scheduledAt"?`,
    );
  const action = readAction(single(query, 'action') ?? '');
  const time = single(query, 'scheduledAt');
  const scheduledAtMs = time === undefined ? undefined : parseTime('scheduledAt', time, 'BAD_REQUEST');
  const cancel = single(query, 'cancel');
  if (cancel !== undefined && cancel !== '1')
    throw new RaftError('BAD_REQUEST', `cancel must be 1, got ${shortText(cancel)}`);
  return {
    ...readReportQuery(query),
    action,
    scheduledAtMs,
    ...(query.has('ifIncomplete') && { ifIncomplete: true }),
    ...(cancel !== undefined && { cancel: true }),
  };
}

function isTimeParameter(name: string): boolean {
  return name !== 'schedule' && isMisspelling(name, 'scheduledAt');
}

function single(query: URLSearchParams, name: string): string | undefined {
  const [value, another] = query.getAll(name);
  if (another !== undefined) throw new RaftError('BAD_REQUEST', `${name} is given more than once`);
  return value;
}

function errorResponse({ code, message }: Pick<ErrorReply, 'code' | 'message'>): PageResponse {
  return dataResponse(STATUSES[code] ?? 503, { code, message });
}
