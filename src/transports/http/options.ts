import type { Server } from 'node:http';
import { Server as TlsServer } from 'node:https';
import type { SecureContextOptions } from 'node:tls';
import { checkOption } from '../../core/errors.js';
import { checkUnknownOptions } from '../../runtime/unknown-options.js';
import { HttpAuth } from './auth.js';

export const BODY_LIMIT_BYTES = 1_048_576;

/** The options of an `HttpTransport`. */
export interface HttpTransportOptions {
  /**
   * The beginning of the paths of all requests, as clients see it. Set the same on all members.
   *
   * @default '/raft'
   */
  readonly path?: string;

  /**
   * A server to use, whether it listens already or not. The transport answers what is below `path`, leaves everything else to the server's own
   * listeners, and never closes the server. Set its `keepAliveTimeout` (5 s in Node) above `heartbeatMs`, so that connections last from beat
   * to beat.
   *
   * @default a server of its own
   */
  readonly server?: Server | TlsServer;

  /**
   * Whether to listen with a server of its own. With `false` and no `server`, only requests that you pass to `transport.handler` are answered.
   *
   * @default true, or false with `server`
   */
  readonly listen?: boolean;

  /**
   * Where its own server listens, if that is not the address of this peer: in a container, or with a port mapping.
   *
   * @default the address of this peer
   */
  readonly bind?: {
    /** An address of this machine. `::` means all of them, IPv4 included. */
    readonly host?: string;
    /** An integer from 1 to 65535. */
    readonly port?: number;
  };

  /**
   * Returns where to reach a peer, as `host:port` or `[v6]:port`. Needed if the names of peers are not their addresses.
   *
   * @default the name itself
   */
  readonly address?: (ip: string) => string;

  /**
   * A shared secret of at least 16 characters, unique to the cluster. Requests and replies between nodes are signed with it (HMAC-SHA256),
   * but not encrypted. Each request is accepted once, and only within `authWindowMs`.
   *
   * With a list, the node signs its requests with the first secret and accepts any of them. To rotate a secret without downtime, deploy
   * `[old, new]`, then `[new, old]`, then `[new]`, finishing each rollout before you begin the next.
   *
   * Without a secret, anyone who can reach the port can act as a member. Even with one, the read-only `GET` endpoints stay open, except for
   * the status page (`ui`), and reveal the members and the leader. To hide them, or to encrypt traffic, use `tls` with `requestCert`.
   *
   * @default none
   */
  readonly secret?: string | readonly string[];

  /**
   * Whether to accept the orders of an operator: `POST {path}/resign` (`npx raftbeat resign`) and `POST {path}/members`
   * (`npx raftbeat members`). With a `secret` they must be signed. Without one anybody who reaches the port can give them, so use
   * `tls.requestCert` then.
   *
   * @default true with `secret`, else false
   */
  readonly remoteOrders?: boolean;

  /**
   * Whether `GET {path}/ui` shows a status page about this peer and everything that it knows of the others. With a `token` of at least 16
   * characters, only for requests that contain it, as `Authorization: Bearer ...` or `?token=...`.
   *
   * @default true without a `secret`, false with one
   */
  readonly ui?: boolean | { readonly token: string };

  /**
   * How far the time of a signed request may be from the local clock, in ms: an integer from 1. A member whose clock is further off than this
   * cannot take part.
   *
   * @default 30_000
   */
  readonly authWindowMs?: number;

  /**
   * The largest body to send or to accept, in bytes: an integer from 1.
   *
   * @default 1_048_576
   */
  readonly bodyLimitBytes?: number;

  /**
   * Uses https, with this key and certificate both as a server and as a client. `ca` checks the certificates of other members; by default the
   * authorities that Node knows do. With `requestCert` only clients with such a certificate are answered (mTLS), even to `GET`. With `server`,
   * or without `listen`, all this concerns only the requests that this peer sends.
   *
   * @default http, or https if `server` is an https server
   */
  readonly tls?: HttpTlsOptions;
}

/** Options for `node:tls`. */
export interface HttpTlsOptions extends SecureContextOptions {
  /**
   * Whether to ask clients for a certificate. It needs a `ca`, because anybody can get a certificate of the authorities that Node knows.
   *
   * @default false
   */
  readonly requestCert?: boolean;

  /**
   * Whether to refuse a client or a server whose certificate no known authority has signed.
   *
   * @default true
   */
  readonly rejectUnauthorized?: boolean;

  /**
   * The name that the certificates of all other members must have.
   *
   * @default the host of each member
   */
  readonly servername?: string;
}

/** The options of a transport, with their defaults. */
export interface HttpSettings {
  readonly path: string;
  readonly auth: HttpAuth | null;
  readonly bodyLimitBytes: number;
  readonly address: (ip: string) => string;
  readonly tls: HttpTlsOptions | null;
  /** Who may see the status page: with a token those who know it, otherwise everybody. Null: there is no page. */
  readonly ui: { readonly token: string | null } | null;
}

export function settingsOf(options: HttpTransportOptions): HttpSettings {
  const { secret, authWindowMs = 30_000, bodyLimitBytes = BODY_LIMIT_BYTES, server } = options;
  const { path = '/raft', address = (ip: string): string => ip, ui = secret === undefined } = options;
  return {
    path,
    auth: secret === undefined ? null : new HttpAuth([secret].flat().map(withoutLineEnd), authWindowMs),
    bodyLimitBytes,
    address,
    tls: options.tls ?? (server instanceof TlsServer ? {} : null),
    ui: typeof ui === 'object' ? ui : ui ? { token: null } : null,
  };
}

/** Returns the secret without the end of a line, which a file may have added. */
export function withoutLineEnd(secret: string): string {
  return secret.replace(/[\r\n]+$/, '');
}

/** @throws RaftError `BAD_OPTION` naming the option */
export function validate(options: HttpTransportOptions): void {
  const { path, listen, bind, secret, server, tls, address, ...others } = options;
  const { remoteOrders, ui, authWindowMs, bodyLimitBytes, ...unknown } = others;
  const { host, port, ...unknownOfBind } = bind ?? {};
  checkUnknownOptions('transport', unknown, { secret, tls, remoteOrders });
  checkUnknownOptions('bind', unknownOfBind);
  expect('path', path, isPath, "a path such as '/raft', without a slash at its end");
  expect('address', address, (it) => typeof it === 'function', 'a function');
  expect('secret', secret, isSecret, 'at least 16 characters, or a non-empty list of such strings', false);
  expect('remoteOrders', remoteOrders, (it) => typeof it === 'boolean', 'a boolean');
  expect('ui', ui, isUi, 'true, false, or { token } of at least 16 characters', false);
  expect('authWindowMs', authWindowMs, isInteger(1), 'an integer from 1');
  expect('bodyLimitBytes', bodyLimitBytes, isInteger(1), 'an integer from 1');
  expect('bind.port', port, isInteger(1, 65_535), 'an integer from 1 to 65535');
  expect('bind.host', host, (it) => typeof it === 'string' && it !== '', 'a host');
  expect(
    'server',
    server,
    (it) => typeof it?.listeners === 'function',
    'a server of node:http or node:https',
  );
  expect('listen', listen, (it) => typeof it === 'boolean', 'a boolean');
  const isOwn = listen ?? server === undefined;
  checkOption('listen', !isOwn || server === undefined, 'false, as a server is given');
  checkOption('bind', isOwn || bind === undefined, 'none, as the transport has no server of its own');
  expect('tls', tls, (it) => typeof it === 'object' && it !== null, 'an object');
  const isWhole =
    tls === undefined || tls.pfx !== undefined || (tls.key !== undefined && tls.cert !== undefined);
  checkOption('tls', !isOwn || isWhole, 'a key and a cert, as the transport listens');
  const isClosed = tls?.requestCert !== true || tls.ca !== undefined || tls.pfx !== undefined;
  checkOption('tls.ca', isClosed, 'the authority of the members, as requestCert asks for their certificates');
}

function isPath(path: string): boolean {
  return typeof path === 'string' && /^(?:\/[\w.~-]+)+$/.test(path);
}

function isSecret(secret: string | readonly string[]): boolean {
  const secrets = [secret].flat();
  return (
    secrets.length > 0 && secrets.every((it) => typeof it === 'string' && withoutLineEnd(it).length >= 16)
  );
}

function isUi(ui: NonNullable<HttpTransportOptions['ui']>): boolean {
  if (typeof ui === 'boolean') return true;
  return typeof ui?.token === 'string' && ui.token.length >= 16;
}

function isInteger(least: number, most: number = Number.MAX_SAFE_INTEGER): (value: number) => boolean {
  return (value) => Number.isSafeInteger(value) && value >= least && value <= most;
}

function expect<T>(
  name: string,
  value: T | undefined,
  isRight: (value: T) => boolean,
  what: string,
  isShown = true,
): void {
  checkOption(name, value === undefined || isRight(value), what, ...(isShown ? [value] : []));
}
