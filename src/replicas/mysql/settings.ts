// Turns the first argument of `inMysql` into the driver's options. No error quotes that argument or has a
// cause that does, because it contains the password.
import type { ConnectionOptions } from 'mysql2';
import { RaftError } from '../../core/errors.js';

type Settings = Record<string, unknown>;

const URL_FORM = 'mysql://user:password@host:3306/database';
const BAD_URL = `cannot read the URL; write it as ${URL_FORM}, and encode special characters in the password with encodeURIComponent()`;

/** These options change queries or their results. */
const IGNORED = [
  'charset',
  'charsetNumber',
  'flags',
  'namedPlaceholders',
  'nestTables',
  'queryFormat',
  'rowsAsArray',
  'typeCast',
];
/** Other clients' names for options. The driver would ignore them, and connect elsewhere or as another user. */
const MISNAMED = { url: 'uri', username: 'user', hostname: 'host', socket: 'socketPath' };
/** How other clients' URLs ask for TLS, as in `ssl-mode` or `sslaccept`. The driver would connect without it. */
const FOREIGN_TLS = /^(?:ssl.+|usessl|tls)$/i;
const TLS_NOT_REQUIRED = /^(?:disabled?|prefer(?:red)?|false)$/i;

/** @throws RaftError `BAD_OPTION` */
export function settingsOf(urlOrOptions: unknown): ConnectionOptions {
  const { uri, ...given } = optionsOf(urlOrOptions);
  const settings = uri === undefined ? given : { ...parseUrl(String(uri)), ...given };
  check(settings);
  if (settings['ssl']) settings['ssl'] = tlsOf(settings['ssl']);
  // No option of the driver has an underscore. It would log Prisma's, such as `pool_timeout`, at each login.
  const isUsed = (key: string): boolean =>
    !IGNORED.includes(key) && !Object.hasOwn(MISNAMED, key) && !FOREIGN_TLS.test(key) && !key.includes('_');
  return Object.fromEntries(Object.entries(settings).filter(([key]) => isUsed(key)));
}

function optionsOf(argument: unknown): Settings {
  const expected = `needs a URL such as ${URL_FORM}, or the connection options of mysql2`;
  if (!argument) fail(`${expected}, but got none; check that your environment variable is set`);
  if (typeof argument === 'string' || argument instanceof URL) return { uri: argument };
  if (
    typeof argument !== 'object' ||
    ['query', 'getConnection', '$connect', 'then'].some((key) => key in argument)
  )
    fail(`${expected}. It opens its own connections, so it takes no pool, client, function or promise`);
  // Knex makes the password non-enumerable in the options that it is given.
  const options = { ...argument, password: (argument as Settings)['password'] };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => (value ?? '') !== ''));
}

function parseUrl(text: string): Settings {
  if (!URL.canParse(text)) fail(BAD_URL);
  const { protocol, username, password, hostname, port, pathname, search, searchParams, hash } = new URL(
    text,
  );
  // After an unescaped `/`, `?` or `#`, parts of the password would be taken for the host or the database.
  if (!/^(?:mysql2?|mariadb):$/.test(protocol) || (pathname + search + hash).includes('@')) fail(BAD_URL);
  const parts = {
    user: username,
    password,
    host: hostname.replace(/^\[|]$/g, ''),
    port,
    database: pathname.slice(1),
  };
  return Object.fromEntries([
    ...[...searchParams].map(([key, value]) => [key, key in parts ? value : parseParameter(value)]),
    ...Object.entries(parts).flatMap(([key, value]) => (value === '' ? [] : [[key, decode(value)]])),
  ]);
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return fail(BAD_URL);
  }
}

/** As in the driver, a parameter is either JSON or a plain string. */
function parseParameter(value: string): unknown {
  try {
    return JSON.parse(value);
  } catch {
    return value;
  }
}

function check(settings: Settings): void {
  for (const [wrong, right] of Object.entries(MISNAMED))
    if (wrong in settings && !(right in settings))
      fail(`takes the options of mysql2; pass ${wrong} as ${right}`);
  const { database, ssl, stream } = settings;
  if (!database) fail(`needs a database; set the database option, or write the URL as ${URL_FORM}`);
  for (const key of ['host', 'user', 'password', 'database'])
    if (key in settings && typeof settings[key] !== 'string')
      fail(`needs ${key} to be a string, got ${typeof settings[key]}`);
  if (stream !== undefined && typeof stream !== 'function')
    fail('needs stream to be a function that returns a new socket, because it opens several connections');
  for (const [key, value] of Object.entries(settings))
    if (ssl === undefined && FOREIGN_TLS.test(key) && !TLS_NOT_REQUIRED.test(String(value)))
      fail(
        `would connect without TLS, because mysql2 ignores ${key}; pass { uri, ssl: {} }, with ssl.ca if the server has a private CA`,
      );
}

/** Copies TLS options, and adds the default that the driver would write into them. Knex also hides `key`. */
function tlsOf(ssl: unknown): unknown {
  if (typeof ssl === 'string') return ssl;
  const options: Settings = Object(ssl);
  return { ...options, key: options['key'], rejectUnauthorized: options['rejectUnauthorized'] !== false };
}

function fail(problem: string): never {
  throw new RaftError('BAD_OPTION', `inMysql ${problem}`);
}
