// Every URL is the page's own with another query string, so the page works under any path and behind any proxy.

const TOKEN_KEY = `raftbeat token for ${location.pathname.replace(/\/$/, '')}`;

export type Reply<Body> =
  | { readonly ok: true; readonly body: Body }
  /** `status` is 0 if no response arrived. `code` is set if the error comes from raftbeat. */
  | { readonly ok: false; readonly status: number; readonly code?: string; readonly message: string };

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

export function get<Body>(): Promise<Reply<Body>> {
  // A token from the page's URL stays in the URL, so that the server can reject it while controls are on.
  const inUrl = token === null ? new URLSearchParams(location.search).get('token') : null;
  return send('GET', inUrl === null ? 'json' : `json&token=${encodeURIComponent(inUrl)}`, 10_000);
}

export function post<Body>(query: Record<string, string>): Promise<Reply<Body>> {
  return send('POST', String(new URLSearchParams(query)), 30_000);
}

async function send<Body>(method: string, query: string, timeoutMs: number): Promise<Reply<Body>> {
  const headers = new Headers(method === 'POST' ? { 'x-raftbeat': '1' } : {});
  try {
    if (token !== null) headers.set('authorization', `Bearer ${token}`);
  } catch {
    return { ok: false, status: 401, message: 'the token contains characters that HTTP does not allow' };
  }
  const signal = AbortSignal.timeout(timeoutMs);
  // `fetch` rejects a URL with credentials, which a relative URL would inherit from the page's.
  const url = `${location.origin}${location.pathname}?${query}`;
  const response = await fetch(url, { method, headers, signal, cache: 'no-store' }).catch(() => null);
  if (response === null) return { ok: false, status: 0, message: 'the server is unreachable' };
  const body = await response.json().catch(() => null);
  if (response.ok && body !== null) return { ok: true, body };
  const { status } = response;
  if (typeof body?.message === 'string') return { ok: false, status, code: body.code, message: body.message };
  // A proxy or a login page answered instead of raftbeat.
  const message = response.ok
    ? 'the response is not JSON; reload the page'
    : `the server answered with HTTP ${status}`;
  return { ok: false, status, message };
}
