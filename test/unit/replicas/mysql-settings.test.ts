import { inspect } from 'node:util';
import { inMysql } from 'raftbeat/mysql';
import { expect, test } from 'vitest';
import { settingsOf } from '../../../src/replicas/mysql/settings.ts';

const uri = 'mysql://app:hunter2@db/billing';
const options = { user: 'app', password: 'hunter2', host: 'db', database: 'billing' };
const VERIFIED = { rejectUnauthorized: true, verifyIdentity: true };

async function expectRejected(use: () => unknown, message: RegExp): Promise<void> {
  const error = await Promise.resolve()
    .then(use)
    .catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'BAD_OPTION', message: expect.stringMatching(message) });
  expect(inspect(error, { depth: null })).not.toContain('hunter2');
}

test.each<[string, unknown, object]>([
  ['a URL with surrounding space', ` ${uri}\n`, {}],
  ['a URL object', new URL(uri), {}],
  [
    'IPv6 and an encoded password',
    'mariadb://app:a%2Fb@c@[::1]:3307/billing',
    { password: 'a/b@c', host: '::1', port: '3307' },
  ],
  ['options beside a URL', { uri, host: undefined, password: 'token' }, { password: 'token' }],
  ["Prisma's parameters", `${uri}?connection_limit=5&connectTimeout=9`, { connectTimeout: 9 }],
  ['a URL that turns TLS off', `${uri}?ssl-mode=DISABLED`, {}],
  ['a URL that only prefers TLS', `${uri}?sslmode=prefer`, {}],
  ['a stream factory', { uri, stream: () => {} }, { stream: expect.any(Function) }],
  ['sslmode=disable', `${uri}?sslmode=disable`, {}],
  ['ssl=true', `${uri}?ssl=true`, { ssl: VERIFIED }],
  ["Prisma's socket", `${uri}?socket=/run/mysqld/mysqld.sock`, { socketPath: '/run/mysqld/mysqld.sock' }],
  ["Prisma's socket in parentheses", `${uri}?socket=(/run/db.sock)`, { socketPath: '/run/db.sock' }],
  ['socketPath beside socket', `${uri}?socket=a&socketPath=b`, { socketPath: 'b' }],
  ['ssl: false', { uri, ssl: false }, { ssl: false }],
  ['ssl: false beside a URL with TLS', { uri: `${uri}?ssl={}`, ssl: false }, { ssl: VERIFIED }],
  ['ssl beside a URL without TLS', { uri: `${uri}?ssl=false`, ssl: {} }, { ssl: VERIFIED }],
  ['TLS switches that are off', `${uri}?requireSSL=false&use_ssl=0&useSSL=off`, {}],
  [
    'ssl: false beside a certificate path',
    { uri: `${uri}?ssl-mode=DISABLED&ssl-ca=/ca`, ssl: false },
    { ssl: false },
  ],
  ['sslmode=allow', { uri: `${uri}?sslmode=allow`, ssl: false }, { ssl: false }],
  ['a password that Knex hid', Object.defineProperty({ ...options }, 'password', { enumerable: false }), {}],
])('inMysql reads %s', (_, argument, differences) => {
  expect(settingsOf(argument)).toEqual({ ...options, ...differences });
});

test.each<[string, unknown, RegExp]>([
  ['an unset variable', undefined, /environment variable/],
  ['a pool', { query() {}, config: options }, /takes no pool/],
  ['a pool cluster', { getConnection() {} }, /takes no pool/],
  ['a Prisma client', { $connect() {} }, /takes no pool/],
  ['a promise', Promise.resolve(options), /takes no pool/],
  ['a function', () => options, /takes no pool/],
  ['another scheme', uri.replace('mysql', 'postgres'), /write it as mysql:/],
  ['a URL in quotes', `"${uri}"`, /write it as mysql:/],
  ['a slash in the password', 'mysql://app:12/hunter2@db/billing', /encodeURIComponent/],
  ['a hash in the password', 'mysql://app:a@hunter2#b@db/billing', /encodeURIComponent/],
  ['a percent sign in the password', 'mysql://app:hunter2%@db/billing', /encodeURIComponent/],
  ['a URL without a database', 'mysql://app:hunter2@db', /needs a database/],
  ["TypeORM's options", { username: 'app', password: 'hunter2' }, /pass username as user/],
  ['url for uri', { url: uri }, /pass url as uri/],
  ['hostname for host', { hostname: 'db' }, /pass hostname as host/],
  ['socket for socketPath', { socket: 'db.sock' }, /pass socket as socketPath/],
  ['a number as the database', { uri, database: 2027 }, /database to be a string/],
  ['a number as the user', { uri, user: 1001 }, /user to be a string/],
  ['a list of hosts', { uri, host: ['a', 'b'] }, /host to be a string/],
  ['a password function', { uri, password: () => 'hunter2' }, /password to be a string, got function/],
  ['a single stream', { uri, stream: {} }, /stream to be a function/],
  ["another client's TLS parameter", `${uri}?sslaccept=strict`, /without TLS.*sslaccept/],
  ['a certificate path without the ssl option', `${uri}?ssl-ca=/ca`, /without TLS.*ssl-ca/],
])('inMysql rejects %s without showing the password', (_, argument, message) =>
  expectRejected(() => inMysql(argument as string, 'billing'), message),
);

test.each([
  'requireSSL=true',
  'require_ssl=1',
  'use_ssl=true',
  'useSSL=true',
  'tls=true',
  'ssl-mode=REQUIRED',
  'ssl-mode=VERIFY_CA',
  'sslaccept=strict',
  'ssl-verify-server-cert',
])('inMysql does not connect in plain text if the URL has %s', async (parameter) => {
  for (const ssl of [undefined, false])
    await expectRejected(() => settingsOf({ uri: `${uri}?${parameter}`, ssl }), /without TLS.*ssl: {}/);
  expect(settingsOf({ uri: `${uri}?${parameter}`, ssl: {} })).toEqual({
    ...options,
    ssl: expect.any(Object),
  });
});

test.each([
  ['ssl-mode=VERIFY_IDENTITY', true, true],
  ['sslMode=VERIFY_IDENTITY', true, true],
  ['sslmode=verify-full', true, true],
  ['sslaccept=strict', true, true],
  ['ssl_verify_identity=true', true, true],
  ['ssl-verify-server-cert=1', true, true],
  ['tls=true', true, true],
  ['ssl-mode=VERIFY_CA', true, false],
  ['ssl_verify_cert=true', true, false],
  ['ssl-mode=REQUIRED', false, false],
  ['sslaccept=accept_invalid_certs', false, false],
  ['tls=skip-verify', false, false],
])(
  'with %s, the CA is checked: %s, and the name is checked: %s',
  (parameter, rejectUnauthorized, verifyIdentity) => {
    const ssl = { ca: 'PEM', rejectUnauthorized: false, verifyIdentity: false };
    expect(settingsOf({ uri: `${uri}?${parameter}`, ssl }).ssl).toEqual({
      ca: 'PEM',
      rejectUnauthorized,
      verifyIdentity,
    });
  },
);

test.each<[string, object, boolean]>([
  ['', {}, true],
  ['', { verifyIdentity: undefined }, true],
  ['requireSSL=true', {}, true],
  ['ssl-ca=/ca', {}, true],
  ['ssl_verify_cert=true', {}, true],
  ['ssl-mode=VERIFY_IDENTTY', {}, true],
  ['ssl-mode=VERIFY_CA', { verifyIdentity: true }, true],
  ['ssl-mode=REQUIRED&sslaccept=strict', {}, true],
  ['', { verifyIdentity: false }, false],
  ['', { rejectUnauthorized: false }, false],
  ['ssl-mode=VERIFY_CA', {}, false],
  ['ssl-mode=REQUIRED', {}, false],
  ['sslMode=PREFERRED', {}, false],
  ['sslaccept=accept_invalid_certs', {}, false],
  ['tls=skip-verify', {}, false],
  ['ssl_verify_identity=false', {}, false],
  ['ssl-verify-server-cert=0', {}, false],
])(
  'with the parameters "%s" and the TLS options %j, the name is checked: %s',
  (query, ssl, verifyIdentity) => {
    const settings = settingsOf({ uri: `${uri}?${query}`, ssl: { ca: 'PEM', ...ssl } });
    expect(settings.ssl).toMatchObject({ ca: 'PEM', verifyIdentity });
  },
);

test.each([
  ['', true],
  ['ssl-mode=VERIFY_CA', false],
])(
  'with the parameters "%s", a TLS profile keeps its certificates, and checks the name: %s',
  (query, verifyIdentity) => {
    const withProfile = (ssl: string) => settingsOf({ uri: `${uri}?${query}`, ssl }).ssl;
    expect(withProfile('Amazon RDS')).toEqual({
      ca: expect.arrayContaining([expect.stringContaining('BEGIN CERTIFICATE')]),
      rejectUnauthorized: true,
      verifyIdentity,
    });
    expect(withProfile('unknown')).toBe('unknown');
  },
);

test.each([undefined, '', '名'.repeat(86), options])('inMysql rejects a bad name (%#)', (name) =>
  expectRejected(() => inMysql(uri, name as string), /1 to 255 bytes/),
);

test('an option that the driver rejects fails the first call', () => {
  const record = inMysql({ uri, socketPath: './no-server', ssl: 'required' }, 'billing');
  return expectRejected(() => record.read(new AbortController()), /Unknown SSL profile/);
});

test('only equal arguments return the same record', () => {
  const record = inMysql(uri, 'billing');
  expect(inMysql({ ...options }, 'billing')).toBe(record);
  expect(inMysql(uri, 'Billing')).not.toBe(record);
  expect(inMysql({ uri, database: 'other' }, 'billing')).not.toBe(record);
});

test.each([
  'charset',
  'charsetNumber',
  'flags',
  'namedPlaceholders',
  'nestTables',
  'queryFormat',
  'rowsAsArray',
  'typeCast',
])('the option %s does not reach the driver', (name) => {
  expect(settingsOf({ ...options, [name]: true })).toEqual(options);
});

test.each([true, false])(
  'TLS options keep their key, and a rejectUnauthorized of %s',
  (rejectUnauthorized) => {
    const ssl = { key: 'PEM', rejectUnauthorized };
    expect(settingsOf({ ...options, ssl }).ssl).toEqual({ ...ssl, verifyIdentity: rejectUnauthorized });
  },
);
