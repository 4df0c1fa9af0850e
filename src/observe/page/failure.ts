// Why a request failed, and what the user can do about it.
import { asksForToken } from '../dashboard/challenge.ts';

export interface Failure {
  /** `token` means that raftbeat wants its token, and `signIn` that the application or a proxy wants a sign-in. */
  readonly kind: 'token' | 'signIn' | 'refused' | 'rateLimit' | 'outage';
  /** 0 if no response arrived, or if it was a redirect. */
  readonly status: number;
  readonly message: string;
  /** Set if the error comes from raftbeat. */
  readonly code?: string;
  readonly retryAfterMs?: number;
}

const SIGN_IN = 'reload the page to sign in again';

/** Explains a response that is not a report or the confirmation of an action. */
export function failureOf(method: string, { status, type, headers, ok }: Response, body: unknown): Failure {
  const { code, message: text } = Object(body);
  const message = typeof text === 'string' ? text : `the server answered with HTTP ${status}`;
  if (status === 401 && asksForToken(headers.get('www-authenticate'), body))
    return { kind: 'token', status, message };
  if (status === 401 || type === 'opaqueredirect')
    return { kind: 'signIn', status, message: `your sign-in seems to have expired; ${SIGN_IN}` };
  if (status === 429)
    return {
      kind: 'rateLimit',
      status,
      message: 'a rate limiter answered with HTTP 429; wait, or exempt this page from the limit',
      retryAfterMs: delayOf(headers.get('retry-after') ?? ''),
    };
  if (status === 431)
    return { kind: 'signIn', status, message: `${message}; clear this site’s cookies, and ${SIGN_IN}` };
  if (ok) return { kind: 'refused', status, message: `the response is not from raftbeat; ${SIGN_IN}` };
  if (status !== 403) return { kind: 'outage', status, code, message };
  const advice =
    method === 'POST' && code !== 'UNAUTHORIZED'
      ? 'check your sign-in, and that the dashboard is mounted before any CSRF middleware'
      : 'sign in to the application with an account that has access, and reload the page';
  return { kind: 'refused', status, message: `${message}; ${advice}` };
}

/** Reads `Retry-After`, which is a number of seconds or a date. */
function delayOf(header: string): number {
  return (/^\d+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - Date.now()) || 0;
}
