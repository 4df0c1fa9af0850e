import type { Server } from 'node:http';
import { Server as TlsServer } from 'node:https';
import type { SecureContextOptions } from 'node:tls';
import { checkOption } from '../../core/errors.ts';
import { GOOD_TOKEN, isSendableToken } from '../../observe/dashboard/token.ts';
import { refusePlaceholders } from '../../runtime/options/secret-mistakes.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { AUTH_WINDOW_MS, checkSecretOptions, checkUnauthenticated, secretsOf } from '../shared/secret.ts';
import { HttpAuth } from './auth.ts';

export const BODY_LIMIT_BYTES = 1_048_576;

/** Options for `HttpTransport`. */
export interface HttpTransportOptions {
  /**
   * The URL path prefix of all endpoints, as clients see it. Must be the same on every node.
   *
   * @default '/raft'
   */
  readonly path?: string;

  /**
   * An existing server to share; it need not be listening yet. The transport wraps the server's `emit` to
   * intercept requests under `path`, and passes all other requests to your listeners. It never closes the
   * server. Keep the server's `keepAliveTimeout` (5 s by default) above `heartbeatMs`, so that connections
   * stay open between heartbeats.
   *
   * After `stop()`, requests under `path` reach your listeners with `Connection: close` set on the response, and
   * peers' upgrades are closed unless you answer within 1 s, so that `server.close()` can finish.
   *
   * @default the transport creates its own server
   */
  readonly server?: Server | TlsServer;

  /**
   * Whether the transport creates its own server. With `false` and no `server`, you must route
   * requests to `transport.handler` yourself.
   *
   * @default true, or false with `server`
   */
  readonly listen?: boolean;

  /**
   * The address to listen on, when it differs from the advertised address, as in a container or
   * behind a port mapping. Applies only to the transport's own server.
   *
   * @default this node's address
   */
  readonly bind?: {
    /** A local address. `::` listens on all interfaces, including IPv4. */
    readonly host?: string;
    /** An integer from 1 to 65535. */
    readonly port?: number;
  };

  /**
   * Maps a node id to its `host:port` or `[v6]:port`. Required if node ids are not addresses.
   *
   * @default the id itself
   */
  readonly address?: (ip: string) => string;

  /**
   * A shared secret of at least 16 characters, unique to the cluster. Requests and replies between nodes are
   * signed with it (HMAC-SHA256), but not encrypted. A signature covers the method, path, time, recipient and body,
   * and is accepted only once, within `authWindowMs`.
   *
   * With a list, the node signs its requests with the first secret, and accepts requests signed with any
   * secret in the list. To rotate a secret without downtime, deploy `[old, new]`, then `[new, old]`, then
   * `[new]`, finishing each rollout before you begin the next.
   *
   * With a secret, only `{path}/is-leader` answers without authentication, on any port.
   *
   * @default none, which needs client certificates, `unauthenticated`, or `NODE_ENV` `development` or `test`
   */
  readonly secret?: string | readonly string[] | undefined;

  /**
   * Lets the transport run with neither a `secret` nor client certificates, which is otherwise an error unless
   * `NODE_ENV` is `development` or `test`. **Any client that reaches the port can then act as a member**, so
   * set it only if something else, such as a service mesh, keeps other clients out. It does not turn off a `secret`.
   *
   * @default false
   */
  readonly unauthenticated?: boolean;

  /**
   * Whether to accept admin commands: `POST {path}/resign` (`npx raftbeat resign`) and `POST {path}/members`
   * (`npx raftbeat members`). With a `secret`, the commands must be signed. Without a `secret`, anyone who
   * can reach the port can send them, so you should require client certificates with `tls.requestCert`.
   * `POST {path}/schedules` (`npx raftbeat schedules`) always requires a `secret`.
   *
   * @default true with `secret`, otherwise false
   */
  readonly remoteOrders?: boolean;

  /**
   * Whether to serve the status page at `GET {path}/ui`. To restrict access, pass a `token` of at
   * least 16 characters; clients then send it as `Authorization: Bearer ...` or `?token=...`. A transport
   * with a `secret` serves the page only with a token.
   *
   * With a token, `errors: true` shows the errors of jobs, and `controls: true` lets clients run, pause and
   * resume schedules. `errors` defaults to `controls`. With controls, `?token=...` is not accepted.
   *
   * @default true without a `secret`, false with one
   */
  readonly ui?: boolean | { readonly token: string; readonly errors?: boolean; readonly controls?: boolean };

  /**
   * The maximum difference between a signed request's timestamp and the local clock, in ms. A
   * positive integer. A node whose clock skew exceeds this value cannot communicate with its peers.
   *
   * @default 30_000
   */
  readonly authWindowMs?: number;

  /**
   * The maximum size of a request or response body, in bytes. A positive integer.
   *
   * @default 1_048_576
   */
  readonly bodyLimitBytes?: number;

  /**
   * Enables HTTPS. The node presents this certificate both as a server and as a client, and
   * verifies its peers against `ca`, or Node's default CAs. `requestCert` enables mutual TLS for
   * every endpoint, including `GET`. With `server` or `listen: false`, these options apply only to
   * outgoing requests.
   *
   * The `CERTIFICATE_EXPIRED` warning covers a single `cert`, even if only `server` still presents it. It does not
   * cover a `pfx`, a CA or your server's other certificates. With `listen: false`, it cannot tell that your server
   * has missed a renewal.
   *
   * @default plain HTTP, unless `server` is an HTTPS server
   */
  readonly tls?: HttpTlsOptions;
}

/** Options for `node:tls`. */
export interface HttpTlsOptions extends SecureContextOptions {
  /**
   * Whether to require client certificates. Requires `ca`, because anyone can obtain a certificate
   * from a public CA.
   *
   * @default false
   */
  readonly requestCert?: boolean;

  /**
   * Whether to reject clients and servers whose certificate cannot be verified.
   *
   * @default true
   */
  readonly rejectUnauthorized?: boolean;

  /**
   * The host name to verify in every peer's certificate.
   *
   * @default each peer's host
   */
  readonly servername?: string;

  /**
   * Returns the current `key`, `cert`, `ca`, `crl`, `pfx` or `passphrase`, so that a renewal needs no restart.
   * Omitted fields keep their values. It is called at each start and every 5 s, so read files or a cache instead
   * of requesting a certificate. Calls never overlap, so give a network call a timeout.
   *
   * A change applies to new connections; open ones stay. Renew a shared `server` yourself.
   *
   * An error, a pending call, or an empty, truncated, mismatched or expired result changes nothing. The third in
   * a row causes a `CERTIFICATE_NOT_RELOADED` warning. The dates of a `pfx`, an intermediate or a CRL are not
   * checked. A bundle that is cut between two certificates is used until the next call. An entry of `ca`
   * may stay empty, but not become empty.
   *
   * @default none
   */
  readonly reloadCallback?: () => SecureContextOptions | Promise<SecureContextOptions>;
}

/** Transport options with defaults applied. */
export interface HttpSettings {
  readonly path: string;
  readonly auth: HttpAuth | null;
  readonly bodyLimitBytes: number;
  readonly address: (ip: string) => string;
  readonly tls: HttpTlsOptions | null;
  /** Null if the status page is disabled. */
  readonly ui: UiSettings | null;
}

export interface UiSettings {
  /** Null if the page is public. */
  readonly token: string | null;
  readonly errors?: boolean;
  readonly controls?: boolean;
}

export function settingsOf(options: HttpTransportOptions): HttpSettings {
  const { secret, authWindowMs = AUTH_WINDOW_MS, bodyLimitBytes = BODY_LIMIT_BYTES, server } = options;
  const { path = '/raft', address = (ip: string): string => ip, ui = secret === undefined } = options;
  return {
    path,
    auth: secret === undefined ? null : new HttpAuth(secretsOf(secret), authWindowMs),
    bodyLimitBytes,
    address,
    tls: options.tls ?? (server instanceof TlsServer ? {} : null),
    ui: ui === false ? null : uiSettingsOf(ui === true ? { token: null } : ui),
  };
}

function uiSettingsOf({
  token,
  errors,
  controls,
}: Pick<UiSettings, 'token'> & Partial<UiSettings>): UiSettings {
  return { token, errors: (errors ?? controls) === true, controls: controls === true };
}

const OPTION_NAMES: readonly (keyof HttpTransportOptions)[] = [
  'path',
  'server',
  'listen',
  'bind',
  'address',
  'secret',
  'unauthenticated',
  'remoteOrders',
  'ui',
  'authWindowMs',
  'bodyLimitBytes',
  'tls',
];

/**
 * Validates the transport options.
 *
 * @param ownNames the further options of a subclass
 * @throws RaftError `BAD_OPTION` naming the option
 */
export function validate(options: HttpTransportOptions, ownNames: readonly string[] = []): void {
  const { path, listen, bind, secret, server, tls, address } = options;
  const { unauthenticated, remoteOrders, ui, authWindowMs, bodyLimitBytes } = options;
  const { host, port } = bind ?? {};
  checkUnknownOptions('the transport', options, [...OPTION_NAMES, ...ownNames]);
  checkUnknownOptions('bind', bind, ['host', 'port']);
  if (typeof ui === 'object') checkUnknownOptions('ui', ui, ['token', 'errors', 'controls']);
  expect('path', path, isPath, "a path such as '/raft', without a trailing slash");
  expect('address', address, (it) => typeof it === 'function', 'a function');
  checkSecretOptions(secret, authWindowMs);
  checkUnauthenticated(unauthenticated);
  expect('remoteOrders', remoteOrders, (it) => typeof it === 'boolean', 'a boolean');
  expect('ui', ui, isUi, 'a boolean or { token }, where the token has at least 16 characters', false);
  if (typeof ui === 'object') refusePlaceholders('ui.token', [ui.token], GOOD_TOKEN);
  if (typeof ui === 'object' && ui.controls === true)
    checkOption(
      'ui.token',
      isSendableToken(ui.token),
      'printable ASCII characters, because controls need it in a header',
    );
  expect('bodyLimitBytes', bodyLimitBytes, isInteger(1), 'a positive integer');
  expect('bind.port', port, isInteger(1, 65_535), 'an integer from 1 to 65535');
  expect('bind.host', host, (it) => typeof it === 'string' && it !== '', 'a host name or IP address');
  expect('server', server, (it) => typeof it?.listeners === 'function', 'an http.Server or https.Server');
  expect('listen', listen, (it) => typeof it === 'boolean', 'a boolean');
  const isOwn = listen ?? server === undefined;
  checkOption('listen', !isOwn || server === undefined, 'false when the server option is set');
  checkOption('bind', isOwn || bind === undefined, 'undefined when server is set or listen is false');
  expect('tls', tls, (it) => typeof it === 'object' && it !== null, 'an object');
  const hasKeyPair =
    tls === undefined || tls.pfx !== undefined || (tls.key !== undefined && tls.cert !== undefined);
  checkOption(
    'tls',
    !isOwn || hasKeyPair,
    'an object with key and cert (or pfx) when the transport runs its own server',
  );
  const hasRequiredCa = tls?.requestCert !== true || tls.ca !== undefined || tls.pfx !== undefined;
  checkOption('tls.ca', hasRequiredCa, "the cluster's CA certificate when requestCert is true");
}

function isPath(path: string): boolean {
  return typeof path === 'string' && /^(?:\/[\w.~-]+)+$/.test(path);
}

function isUi(ui: NonNullable<HttpTransportOptions['ui']>): boolean {
  if (typeof ui === 'boolean') return true;
  return typeof ui?.token === 'string' && ui.token.length >= 16;
}

function isInteger(min: number, max: number = Number.MAX_SAFE_INTEGER): (value: number) => boolean {
  return (value) => Number.isSafeInteger(value) && value >= min && value <= max;
}

function expect<T>(
  name: string,
  value: T | undefined,
  isValid: (value: T) => boolean,
  what: string,
  isShown = true,
): void {
  checkOption(name, value === undefined || isValid(value), what, ...(isShown ? [value] : []));
}
