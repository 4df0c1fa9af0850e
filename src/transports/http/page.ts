import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { RaftError } from '../../core/errors.js';
import { statusPage } from '../../observe/status-page.js';
import type { Receive } from '../../runtime/transport.js';
import { errorReply } from '../../wire/error-reply.js';
import { constantTimeEqual } from './auth.js';
import type { HttpReply } from './base-handler.js';

const UPDATE_MS = 500;
const MAX_VIEWERS = 32;
/** A client of the status page is disconnected if it has more than this many unread bytes. */
const MAX_WAITING_BYTES = 262_144;

export const PAGE_METHODS: Readonly<Record<string, readonly string[]>> = {
  ui: ['GET', 'HEAD'],
  events: ['GET'],
};

/** Serves the self-contained status page and the server-sent events that update it. */
export class StatusPage {
  readonly #receive: Receive;
  readonly #token: string | null;
  readonly #viewers = new Set<ServerResponse>();
  #timer: NodeJS.Timeout | null = null;
  #isFetching = false;

  /** @param token the access token, or null for a public page */
  constructor(receive: Receive, token: string | null) {
    this.#receive = receive;
    this.#token = token;
  }

  /**
   * Returns the page if the path is `ui`, or starts the event stream if the path is `events`.
   * @throws RaftError `UNAUTHORIZED`,
   * `BUSY`
   */
  answer(req: IncomingMessage, res: ServerResponse, type: string): HttpReply | null {
    if (this.#token !== null && !constantTimeEqual(tokenOf(req), this.#token)) {
      res.setHeader('www-authenticate', 'Bearer realm="raftbeat"');
      throw new RaftError('UNAUTHORIZED', 'missing or invalid status page token; add ?token=... to the URL');
    }
    if (type === 'events') return this.#addViewer(res);
    const html = statusPage();
    res.setHeaders(new Headers({ ...HEADERS, 'content-security-policy': policyOf(html) }));
    return { status: 200, type: 'text/html; charset=utf-8', body: html };
  }

  close(): void {
    this.#stopUpdates();
    for (const viewer of this.#viewers) viewer.end();
  }

  #addViewer(viewer: ServerResponse): null {
    if (this.#viewers.size >= MAX_VIEWERS)
      throw new RaftError('BUSY', `too many status page viewers (limit ${MAX_VIEWERS})`);
    viewer.writeHead(200, { ...HEADERS, 'content-type': 'text/event-stream' }).flushHeaders();
    this.#viewers.add(viewer);
    viewer.once('close', () => {
      this.#viewers.delete(viewer);
      if (this.#viewers.size === 0) this.#stopUpdates();
    });
    this.#timer ??= setInterval(() => void this.#sendUpdate(), UPDATE_MS);
    void this.#sendUpdate();
    return null;
  }

  #stopUpdates(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  /**
   * Sends the node's metrics to every client of the status page. If the previous request for the metrics is
   * still pending, sends a keep-alive comment instead.
   */
  async #sendUpdate(): Promise<void> {
    if (this.#isFetching) return this.#broadcast(':\n\n');
    this.#isFetching = true;
    const metrics = await this.#receive({ type: 'metrics' }, 'the status page').catch(errorReply);
    this.#isFetching = false;
    this.#broadcast(`data: ${JSON.stringify({ now: Date.now(), metrics })}\n\n`);
  }

  #broadcast(text: string): void {
    for (const viewer of this.#viewers) {
      if (viewer.writableLength > MAX_WAITING_BYTES) viewer.destroy();
      else viewer.write(text);
    }
  }
}

/**
 * Disables caching, framing and MIME sniffing, and keeps a token in the URL out of the Referer
 * header.
 */
const HEADERS = {
  'cache-control': 'no-store',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};

/**
 * Builds a Content-Security-Policy that allows only the page's inline script and style, and
 * same-origin events.
 */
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
  const content = html.slice(html.indexOf(`<${tag}>`) + tag.length + 2, html.indexOf(`</${tag}>`));
  // Convert line endings to LF, as browsers do before they compute the hash. In a Windows checkout, the page
  // has CRLF line endings.
  const normalized = content.replaceAll(/\r\n?/g, '\n');
  return `sha256-${createHash('sha256').update(normalized).digest('base64')}`;
}

function tokenOf({ headers, url = '' }: IncomingMessage): string {
  const [, bearer] = /^Bearer (.+)$/i.exec(headers.authorization ?? '') ?? [];
  return bearer ?? new URLSearchParams(url.replace(/^[^?]*/, '')).get('token') ?? '';
}
