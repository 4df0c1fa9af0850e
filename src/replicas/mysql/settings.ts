// Turns the first argument of `inMysql` into the driver's options. No error quotes that argument or has a
// cause that does, because it contains the password.
import type { ConnectionOptions } from 'mysql2';
import { RaftError } from '../../core/errors.ts';
import { isForeignTlsParameter, tlsOf } from './tls.ts';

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

/** @throws RaftError `BAD_OPTION` */
export function settingsOf(urlOrOptions: unknown): ConnectionOptions {
  const { uri, ...given } = optionsOf(urlOrOptions);
  const inUrl = uri === undefined ? {} : parseUrl(String(uri));
  const settings = { ...inUrl, ...given };
  // As in the driver, `ssl: false` does not turn off the TLS that the URL asks for.
  if (inUrl['ssl']) settings['ssl'] ||= inUrl['ssl'];
  check(settings);
  const ssl = tlsOf(settings);
  if (ssl) settings['ssl'] = ssl;
  // No option of the driver has an underscore. It would log Prisma's, such as `pool_timeout`, at each login.
  const isUsed = (key: string): boolean =>
    !IGNORED.includes(key) &&
    !Object.hasOwn(MISNAMED, key) &&
    !isForeignTlsParameter(key) &&
    !key.includes('_');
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
  // Prisma's name for `socketPath`. It allows parentheses around the path.
  const socketPath = searchParams.get('socket')?.replace(/^\((.*)\)$/, '$1');
  return Object.fromEntries([
    ...(socketPath ? [['socketPath', socketPath]] : []),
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
  const { database, stream } = settings;
  if (!database) fail(`needs a database; set the database option, or write the URL as ${URL_FORM}`);
  for (const key of ['host', 'user', 'password', 'database'])
    if (key in settings && typeof settings[key] !== 'string')
      fail(`needs ${key} to be a string, got ${typeof settings[key]}`);
  if (stream !== undefined && typeof stream !== 'function')
    fail('needs stream to be a function that returns a new socket, because it opens several connections');
}

function fail(problem: string): never {
  throw new RaftError('BAD_OPTION', `inMysql ${problem}`);
}
