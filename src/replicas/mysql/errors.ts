import { RaftError } from '../../core/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';
import { MAX_LOGIN_WAIT_MS } from '../connections/login-backoff.ts';
import { CREATE_TABLE } from './sql.ts';

export const DUPLICATE_ENTRY = 1062;
export const NO_SUCH_TABLE = 1146;
export const TOO_MANY_STATEMENTS = 1461;

/** The value exceeds `max_allowed_packet`, or its column. */
const TOO_LARGE = [1153, 1406];
/** MariaDB's notice of a killed connection, and MySQL's notice of an idle one. */
const DISCONNECTED = [1927, 4031];
/**
 * A syntax error, Vitess's general error, an unsupported feature, a missing function, `EXPLAIN` on a view whose
 * table the user may not read, and a forbidden function.
 */
const UNSUPPORTED = [1064, 1105, 1235, 1305, 1345, 1370];

const BROKEN_OFF = [
  'HANDSHAKE_SSL_ERROR',
  'HANDSHAKE_NO_SSL_SUPPORT',
  'AUTH_SWITCH_PLUGIN_ERROR',
  'MYSQL_CLEAR_PASSWORD_NOT_ENABLED',
  'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED',
];
const BLOCK_RISK = `After max_connect_errors failed handshakes, the server blocks every client on this host. raftbeat therefore waits up to ${MAX_LOGIN_WAIT_MS / 60_000} minutes between attempts, so recovery can take that long`;

/** The remedies for errors that retrying cannot fix, by the server's error number or the driver's code. */
const REMEDIES: readonly (readonly [errors: readonly unknown[], remedy: string])[] = [
  [
    [1045],
    'Check the user, the password, and the hosts from which that user may connect. The server may also require TLS, as MariaDB reports with this error; if so, pass the ssl option',
  ],
  [[1130, 1698], 'Check the user, the password, and the hosts from which that user may connect'],
  [[1820, 1862, 3118, 4151], 'Ask an administrator to unlock the account or renew its password'],
  [[1044, 1046, 1049, 1102], 'Check that the database exists, and that the user has privileges in it'],
  [
    [1142, 1143],
    `Ask an administrator to run: ${CREATE_TABLE}; GRANT SELECT, INSERT, UPDATE ON raftbeat_records TO <user>`,
  ],
  [[1054, 1364], `The table must be defined as: ${CREATE_TABLE}`],
  [[3159, 'HANDSHAKE_NO_SSL_SUPPORT'], 'Make the ssl option match the server'],
  [
    [1251, 'AUTH_SWITCH_PLUGIN_ERROR', 'MYSQL_CLEAR_PASSWORD_NOT_ENABLED'],
    'Pass the authentication options that mysql2 needs, as in inMysql({ uri, ssl }, name), and check any function in authPlugins',
  ],
  // MySQL also asks for the key exchange if the password does not match the one in its cache.
  [
    ['PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED'],
    'A wrong password causes this too. If it is correct, pass one of these options, as in inMysql({ uri, ssl }, name)',
  ],
];

/**
 * Returns a `RaftError`, which makes `start()` reject, if retrying cannot fix the driver's error. Otherwise
 * returns the error itself, which counts as an outage.
 */
export function errorOf(cause: unknown): unknown {
  const { errno, code } = Object(cause);
  const problem = `MySQL rejected the call: ${reasonOf(cause)}`;
  if (TOO_LARGE.includes(errno)) return new RaftError('TOO_LARGE', problem, { cause });
  const [, remedy] = REMEDIES.find(([errors]) => errors.includes(errno) || errors.includes(code)) ?? [];
  if (remedy === undefined) return cause;
  const risk = isFailedHandshake(cause) ? `. ${BLOCK_RISK}` : '';
  return new RaftError('STORE_FAILED', `${problem.replace(/\.$/, '')}. ${remedy}${risk}`, { cause });
}

/** Whether the driver broke the login off. Unlike a wrong password, the server counts that against the host. */
export function isFailedHandshake(error: unknown): boolean {
  return BROKEN_OFF.includes(Object(error).code);
}

/** Adds the remedy to a failed TLS handshake. The result still counts as an outage. */
export function explainHandshake(cause: unknown): unknown {
  const { code, fatal } = Object(cause);
  if (code !== 'HANDSHAKE_SSL_ERROR') return cause;
  const remedy = handshakeRemedy(Object(cause));
  const message = `the TLS handshake with MySQL failed: ${reasonOf(cause)}. ${remedy}. ${BLOCK_RISK}`;
  return Object.assign(new Error(message, { cause }), { code, fatal });
}

/**
 * The driver overwrites the code of a TLS error. Node sets `syscall` for a socket error, `localAddress` if the peer
 * closed the connection during the handshake, and `cert` if the certificate has another name.
 */
function handshakeRemedy(error: object): string {
  if ('syscall' in error || 'localAddress' in error)
    return 'The connection was dropped, so check the server, the network and any proxy';
  if ('cert' in error)
    return 'Connect to a host that the certificate names. If its CA signs only your own servers, you can instead set ssl.verifyIdentity to false, or ssl-mode=VERIFY_CA in the URL';
  return 'Check the certificate, and pass a private CA as ssl: { ca }';
}

/** Whether the server, or a proxy in front of it, may not support a statement or one of its functions. */
export function isUnsupported(error: unknown): boolean {
  return UNSUPPORTED.includes(Object(error).errno);
}

export function hasErrno(error: unknown, errno: number): boolean {
  return Object(error).errno === errno;
}

export function isConnectionLost(error: unknown): boolean {
  const { fatal, errno } = Object(error);
  return fatal === true || DISCONNECTED.includes(errno);
}
