/** @module raftbeat/websocket */

import { randomBytes } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { checkOption } from '../../core/errors.ts';
import { MAX_MS } from '../../core/timing.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { Receive } from '../../runtime/transport.ts';
import { rejectUpgrade, type UpgradeHandler } from '../http/base-handler.ts';
import { BaseHttpTransport, type HttpParts } from '../http/base-transport.ts';
import { HttpHandler } from '../http/handler.ts';
import type { HttpSettings, HttpTransportOptions } from '../http/options.ts';
import { accept, dial } from './dial.ts';
import { Handshake, type PeerIdentity } from './handshake.ts';
import { FRAME_BYTES, Link } from './link.ts';
import { Links } from './links.ts';
import { MessageBudget } from './message-budget.ts';
import { checkWsVersion, warnIfWsIsOutdated } from './ws-limits.ts';

export type { HttpTlsOptions, HttpTransportOptions } from '../http/options.ts';

/** The lower bound on the message limit, so that a `TOO_LARGE` reply always fits. */
const MIN_LIMIT_BYTES = 128;

/** Options for {@link WebSocketTransport}: all `HttpTransport` options, plus `pingMs`. */
export interface WebSocketTransportOptions extends HttpTransportOptions {
  /**
   * The interval between liveness checks, in ms. An integer of at least 10. A peer is pinged after two checks
   * without a message from it, and disconnected after three. Values above Node's timer limit (about 24.8
   * days) are capped.
   *
   * @default 1_000
   */
  readonly pingMs?: number;
}

/**
 * A transport that keeps one WebSocket per pair of nodes, at `{path}/link`. Requires the `ws`
 * package. A closed connection is detected immediately, so `releaseOnDisconnect` is supported; the
 * next request reconnects. It serves the same HTTP endpoints as `HttpTransport`, and can share an HTTP server
 * with your own `WebSocketServer`.
 *
 * With a `secret`, both ends authenticate, and then sign their messages in sequence. It requires a secret or mutual TLS,
 * unless `NODE_ENV` is `development` or `test`.
 *
 * @example
 * ```ts
 * import { WebSocketTransport } from 'raftbeat/websocket';
 *
 * // Pass this as a node's `transport`. Every node needs the same secret.
 * const transport = new WebSocketTransport({ secret: process.env.RAFTBEAT_SECRET! });
 * ```
 */
export class WebSocketTransport extends BaseHttpTransport {
  readonly #pingMs: number;
  /**
   * Accepts a WebSocket upgrade at `{path}/link`, and returns false for any other path. Use it when
   * you mount the transport yourself: `server.on('upgrade', transport.upgrade)`. For other paths, it leaves the
   * socket open for your own listener to accept or destroy.
   */
  readonly upgrade: UpgradeHandler = (req, socket, head) => {
    // Node removes its own `error` listener before it emits `upgrade`. If no other handler takes the socket, a
    // connection reset would crash the process.
    socket.on('error', () => {});
    return this.acceptLink(req, socket, head);
  };

  /** @throws RaftError `BAD_OPTION` naming the option, or `UNSUPPORTED` if `ws` is older than 8.3 */
  constructor(options: WebSocketTransportOptions = {}) {
    checkWsVersion();
    super(options);
    const { pingMs = 1_000 } = options;
    checkOption('pingMs', Number.isSafeInteger(pingMs) && pingMs >= 10, 'an integer of at least 10', pingMs);
    this.#pingMs = Math.min(pingMs, MAX_MS);
  }

  /** @internal */
  protected override get ownOptionNames(): readonly string[] {
    return ['pingMs'];
  }

  /** @internal */
  protected override assemble(
    local: string,
    receive: Receive,
    settings: HttpSettings,
    warn: (warning: RaftWarning) => void,
  ): HttpParts {
    warnIfWsIsOutdated(warn);
    const bodyLimitBytes = Math.max(settings.bodyLimitBytes, MIN_LIMIT_BYTES);
    const path = `${settings.path}/link`;
    const process = randomBytes(8).toString('hex');
    const handshake = new Handshake(path, { ip: local, process }, settings.auth);
    const budget = new MessageBudget(bodyLimitBytes);
    const linkOf = (
      isDialed: boolean,
      { peer, signer }: PeerIdentity,
      socket: WebSocket,
      stream: Duplex,
    ): Link => new Link(socket, { peer, stream, budget, signer, isDialed, bodyLimitBytes, receive });
    const linking = { ...settings, path, handshake, maxPayload: bodyLimitBytes + FRAME_BYTES };
    const links = new Links(
      local,
      (to, signal) => dial(to, linking, signal, (...dialed) => linkOf(true, ...dialed)),
      this.#pingMs,
    );
    const http = new HttpHandler({ ...settings, bodyLimitBytes, local, receive });
    return {
      client: links,
      inbound: {
        serve: (...args) => http.serve(...args),
        upgrade: (...args) => {
          if (links.isFull) rejectUpgrade(args[1], { code: 'BUSY', message: 'too many connections' });
          else accept(linking, args, (...accepted) => links.add(linkOf(false, ...accepted)));
        },
        close: async () => void (await Promise.all([http.close(), links.end()])),
      },
    };
  }
}
export type { UpgradeHandler } from '../http/base-handler.ts';
