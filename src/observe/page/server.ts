// Every URL is the page's own with another query string, so the page works under any path and behind any proxy.
import { type Failure, failureOf } from './failure.ts';

const TOKEN_KEY = `raftbeat token for ${location.pathname.replace(/\/$/, '')}`;

export type Reply<Body> = { readonly ok: true; readonly body: Body } | ({ readonly ok: false } & Failure);

let token: string | null = null;
try {
  token = sessionStorage.getItem(TOKEN_KEY);
} catch {
  // The browser blocks storage, so the token lasts only until a reload.
}

export function hasToken(): boolean {
  return token !== null;
}

export function setToken(value: string | null): void {
  token = value;
  try {
    if (value === null) sessionStorage.removeItem(TOKEN_KEY);
    else sessionStorage.setItem(TOKEN_KEY, value);
  } catch {
    // As above.
  }
}

export function get<Body>(query: string, timeoutMs = 10_000): Promise<Reply<Body>> {
  // A token from the page's URL stays in the URL, so that the server can reject it while controls are on.
  const inUrl = token === null ? new URLSearchParams(location.search).get('token') : null;
  return send('GET', `${query}${inUrl === null ? '' : `&token=${encodeURIComponent(inUrl)}`}`, timeoutMs);
}

export function post<Body>(query: Record<string, string>): Promise<Reply<Body>> {
  return send('POST', String(new URLSearchParams(query)), 30_000);
}

async function send<Body>(method: string, query: string, timeoutMs: number): Promise<Reply<Body>> {
  const headers = new Headers(method === 'POST' ? { 'x-raftbeat': '1' } : {});
  try {
    if (token !== null) headers.set('authorization', `Bearer ${token}`);
  } catch {
    return {
      ok: false,
      kind: 'token',
      status: 401,
      message: 'the token contains characters that HTTP does not allow',
    };
  }
  const signal = AbortSignal.timeout(timeoutMs);
  // `fetch` rejects a URL with credentials, which a relative URL would inherit from the page's.
  const url = `${location.origin}${location.pathname}?${query}`;
  const options = { method, headers, signal, cache: 'no-store', redirect: 'manual' } as const;
  const response = await fetch(url, options).catch(() => null);
  const text = await response?.text().catch(() => undefined);
  if (response === null || text === undefined)
    return { ok: false, kind: 'outage', status: 0, message: 'the server is unreachable' };
  const body = parse(text);
  if (response.ok && (method === 'POST' ? 'action' : 'schedules') in Object(body))
    return { ok: true, body: body as Body };
  return { ok: false, ...failureOf(method, response, body) };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
