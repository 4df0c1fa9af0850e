import { createHash } from 'node:crypto';
import { statusPage } from '../status-page.ts';
import { TOKEN_CHALLENGE } from './challenge.ts';

export interface PageResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Disables caching, framing and MIME sniffing, and keeps a token in the URL out of the Referer header. */
export const PAGE_HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};

export function htmlResponse(status: number): PageResponse {
  const html = statusPage();
  const headers = { 'content-type': 'text/html; charset=utf-8', 'content-security-policy': policyOf(html) };
  return responseOf(status, html, headers);
}

export function dataResponse(
  status: number,
  data: object,
  headers: PageResponse['headers'] = {},
): PageResponse {
  return responseOf(status, JSON.stringify(data), { ...headers, 'content-type': 'application/json' });
}

function responseOf(status: number, body: string, headers: PageResponse['headers']): PageResponse {
  const challenge = status === 401 && { 'www-authenticate': TOKEN_CHALLENGE };
  return { status, body, headers: { ...PAGE_HEADERS, ...challenge, ...headers } };
}

/** Builds a Content-Security-Policy that allows only the page's inline script and style, and same-origin requests. */
function policyOf(html: string): string {
  return [
    "default-src 'none'",
    `script-src '${hashOf(html, 'script')}'`,
    `style-src '${hashOf(html, 'style')}'`,
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}

function hashOf(html: string, tag: string): string {
  const start = html.indexOf('>', html.indexOf(`<${tag}`)) + 1;
  // Convert line endings to LF, as browsers do before they compute the hash. In a Windows checkout, the page
  // has CRLF line endings.
  const content = html.slice(start, html.indexOf(`</${tag}>`)).replaceAll(/\r\n?/g, '\n');
  return `sha256-${createHash('sha256').update(content).digest('base64')}`;
}
