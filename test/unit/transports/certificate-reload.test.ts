import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import { type ConnectionOptions, connect, type SecureContextOptions } from 'node:tls';
import { type HttpTlsOptions, HttpTransport } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import { beforeEach, expect, test, vi } from 'vitest';
import { fakeTimers } from '../../support/fake-timers.ts';
import { freeAddress } from '../../support/ports.ts';
import { answerPeer, ask, cleanups, listening, member, pem, send } from '../../support/transports/http.ts';

const NEXT = { key: pem('stranger.key'), cert: pem('stranger.crt') };
const [FIRST_NAME, NEXT_NAME] = ['raftbeat test server', 'raftbeat test stranger'];
const CA = pem('ca.crt').toString();

beforeEach(() => {
  fakeTimers({ toFake: ['Date', 'setInterval', 'clearInterval'] });
});
const reloads = (count: number) => vi.advanceTimersByTimeAsync(count * 5_000);

async function start(
  tls: HttpTlsOptions,
  Transport: typeof HttpTransport | typeof WebSocketTransport | typeof NacosTransport = HttpTransport,
) {
  const ip = await freeAddress();
  const transport = new Transport({ tls: Object.freeze({ ...member(), ...tls }) });
  cleanups.push(() => transport.stop());
  const warnings: string[] = [];
  const restart = async () => {
    await transport.stop();
    await transport.start(ip, answerPeer, undefined, ({ code, message }) =>
      warnings.push(`${code}: ${message}`),
    );
  };
  await restart();
  return { ip, transport, warnings, restart };
}

async function handshake(ip: string, options: ConnectionOptions = {}) {
  const [host, port] = ip.split(':');
  const socket = connect({ host, port: Number(port), ...member(), rejectUnauthorized: false, ...options });
  cleanups.push(() => socket.destroy());
  await once(
    socket.on('error', () => {}),
    'secureConnect',
  );
  return socket;
}

const servedName = async (ip: string) => (await handshake(ip)).getPeerCertificate().subject.CN;

test.each(Object.entries({ HttpTransport, WebSocketTransport, NacosTransport }))(
  '%s switches its server and its clients, and keeps the result across a restart',
  async (_, Transport) => {
    const reloadCallback = vi.fn<() => SecureContextOptions>(member);
    const { ip, transport, warnings, restart } = await start({ reloadCallback }, Transport);
    const peer = createServer({ ...member(), requestCert: true, rejectUnauthorized: false });
    const peerIp = await listening(peer);
    const names = async () => {
      const asked = ask(transport, peerIp).catch(() => {});
      const [socket] = await once(peer, 'secureConnection');
      const client = socket.getPeerCertificate().subject.CN;
      socket.destroy();
      await asked;
      return { client, server: await servedName(ip) };
    };
    expect(await servedName(ip)).toBe(FIRST_NAME);
    reloadCallback.mockReturnValue(NEXT);
    await reloads(1);
    expect(await names()).toEqual({ client: NEXT_NAME, server: NEXT_NAME });
    reloadCallback.mockReturnValue({});
    await restart();
    expect(await names()).toEqual({ client: NEXT_NAME, server: NEXT_NAME });
    expect(warnings).toEqual([]);
  },
);

test('a reload keeps the omitted and the other options', async () => {
  const reloadCallback = () => ({ ...NEXT, ca: undefined, passphrase: '', minVersion: 'TLSv1.2' as const });
  const { ip } = await start({ requestCert: true, minVersion: 'TLSv1.3', reloadCallback });
  expect(await send(ip, '/other', { ...member(), ca: NEXT.cert })).toMatchObject({ status: 404 });
  await expect(send(ip, '/other', { ...NEXT, ca: NEXT.cert })).rejects.toThrow();
  await expect(handshake(ip, { maxVersion: 'TLSv1.2' })).rejects.toThrow('protocol version');
});

test('a CA that is added to the same array is trusted', async () => {
  const ca = [`# ----- The first CA -----\r\n${CA.replaceAll('\n', '\r\n')}`];
  const { ip } = await start({ ca, requestCert: true, reloadCallback: () => ({ ca }) });
  await expect(send(ip, '/other', { ...member(), ...NEXT })).rejects.toThrow();
  ca.push(NEXT.cert.toString());
  await reloads(1);
  expect(await send(ip, '/other', { ...member(), ...NEXT })).toMatchObject({ status: 404 });
});

test('only a change invalidates earlier sessions, and it closes no connection', async () => {
  const reloadCallback = vi.fn<() => SecureContextOptions>(member);
  const { ip, restart } = await start({
    ticketKeys: Buffer.alloc(48),
    maxVersion: 'TLSv1.2',
    reloadCallback,
  });
  const open = await handshake(ip);
  const session = open.getSession();
  const isResumed = async () => (await handshake(ip, { session })).isSessionReused();
  await reloads(1);
  expect(await isResumed()).toBe(true);
  reloadCallback.mockReturnValue(NEXT);
  await reloads(1);
  expect(await isResumed()).toBe(false);
  open.write('GET /other HTTP/1.1\r\nHost: a\r\n\r\n');
  expect(String(await once(open, 'data'))).toContain('404');
  await restart();
  expect(await isResumed()).toBe(false);
});

const OTHER_KEY = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
const ENCRYPTED_KEY = createPrivateKey(NEXT.key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-128-cbc',
  passphrase: 'open',
});

test.each<[string, SecureContextOptions]>([
  ['an encrypted key', { key: ENCRYPTED_KEY, passphrase: 'open' }],
  ['a key object', { key: [{ pem: ENCRYPTED_KEY, passphrase: 'open' }] }],
  ['one of several keys', { key: [OTHER_KEY, NEXT.key] }],
  ['a key and a certificate in one file', { cert: Buffer.concat([NEXT.key, NEXT.cert]) }],
  [
    'an encrypted key with headers in that file',
    {
      cert:
        createPrivateKey(NEXT.key).export({
          type: 'sec1',
          format: 'pem',
          cipher: 'aes-128-cbc',
          passphrase: 'open',
        }) + NEXT.cert.toString(),
    },
  ],
  ['a CA that is commented out', { ca: CA + CA.replace(/^/gm, '# ') }],
  ['a byte order mark', { ca: `\uFEFF${CA}` }],
  ['several certificates', { cert: [NEXT.cert, NEXT.cert] }],
])('a reload accepts %s', async (_, fields) => {
  const { ip } = await start({ reloadCallback: () => ({ ...NEXT, ...fields }) });
  expect(await servedName(ip)).toBe(NEXT_NAME);
});

test.each<[string, unknown, string]>([
  ['an error', new Error('no such file'), 'no such file'],
  ['an error that quotes the key', new Error(`cannot open ${NEXT.key}`), 'cannot open'],
  ['no result', undefined, 'none of'],
  ['misnamed fields', { certificate: NEXT.cert }, 'none of'],
  ['an empty key', { ...NEXT, key: '' }, 'key is empty'],
  ['an empty crl', { ...NEXT, crl: Buffer.alloc(0) }, 'crl is empty'],
  ['an empty pfx', { pfx: '' }, 'pfx is empty'],
  ['a null ca', { ...NEXT, ca: null }, 'ca is empty'],
  ['an empty list of CAs', { ...NEXT, ca: [] }, 'ca is empty'],
  ['an empty file among the CAs', { ...NEXT, ca: [CA, ''] }, 'ca is not'],
  ['a path as ca', { ...NEXT, ca: 'ca.crt' }, 'ca is not'],
  ['half a bundle', { ...NEXT, ca: CA + CA.slice(0, 200) }, 'ca is not'],
  ['a bundle that ends within a marker', { ...NEXT, ca: CA + CA.slice(0, 8) }, 'ca is not'],
  ['CAs joined without a line break', { ...NEXT, ca: CA.trim() + CA }, 'ca is not'],
  ['an indented CA', { ...NEXT, ca: `${CA}  ${CA}` }, 'ca is not'],
  ['text after a marker', { ...NEXT, ca: `${CA.trim()}"` }, 'ca is not'],
  ['a chain that ends within a marker', { ...NEXT, cert: NEXT.cert + CA.slice(0, 10) }, 'cert is not'],
  ['a pfx in place of a cert', { pfx: 'archive' }, 'needs a restart'],
  ['a damaged CA', { ...NEXT, ca: CA + CA.replace(/\n.*/, '') }, 'ca is not'],
  ['half a certificate', { ...NEXT, cert: NEXT.cert.subarray(0, 200) }, 'PEM'],
  ['the old key', { cert: NEXT.cert }, 'mismatch'],
  ['a key of another algorithm', { ...NEXT, key: OTHER_KEY }, 'does not belong'],
  ['a passphrase that is a number', { ...NEXT, passphrase: 987_654 }, 'passphrase'],
])('%s changes nothing, and causes one warning if it lasts', async (_, broken, reason) => {
  let result = broken;
  const reloadCallback = () => {
    if (result instanceof Error) throw result;
    return result as SecureContextOptions;
  };
  const { ip, warnings } = await start({ reloadCallback });
  await reloads(1);
  expect(warnings).toEqual([]);
  await reloads(1);
  expect(warnings).toEqual([expect.stringMatching(`^CERTIFICATE_NOT_RELOADED: .*${reason}`)]);
  expect(warnings[0]).not.toMatch(/[\w+/]{40}|987/);
  await reloads(5);
  expect(await servedName(ip)).toBe(FIRST_NAME);
  result = NEXT;
  await reloads(1);
  expect(await servedName(ip)).toBe(NEXT_NAME);
  result = new Error('again');
  await reloads(3);
  expect(warnings).toHaveLength(2);
});

test.each([
  ['validFrom', -60_000],
  ['validTo', 0],
] as const)('a certificate is refused outside its %s date', async (field, offsetMs) => {
  const cert = pem('server-only.crt');
  vi.setSystemTime(Date.parse(new X509Certificate(cert)[field]) + offsetMs);
  const { ip, warnings } = await start({ reloadCallback: () => ({ ...NEXT, cert }) });
  await reloads(2);
  expect(warnings).toEqual([expect.stringContaining('valid only from')]);
  expect(await servedName(ip)).toBe(FIRST_NAME);
});

test.each([
  [{ requestCert: true }, FIRST_NAME],
  [{ requestCert: true, rejectUnauthorized: false }, 'server-only'],
  [{}, 'server-only'],
])('a certificate without clientAuth is refused only if peers would reject it (%j)', async (tls, name) => {
  vi.setSystemTime('2100-01-01');
  const { ip } = await start({ ...tls, reloadCallback: () => ({ ...NEXT, cert: pem('server-only.crt') }) });
  expect(await servedName(ip)).toBe(name);
});

test('a crl that was empty from the start does not block a renewal', async () => {
  const { ip } = await start({ crl: [], reloadCallback: () => ({ ...NEXT, crl: [] }) });
  expect(await servedName(ip)).toBe(NEXT_NAME);
});

test.each([
  ['is empty', ''],
  ['holds a line break', '\n'],
  ['holds a CA that is commented out', CA.replace(/^/gm, '# ')],
])('an unchanged optional CA file that %s does not block a renewal', async (_, text) => {
  const read = () => ({ ca: [Buffer.from(text), CA] });
  const { ip } = await start({
    ...read(),
    requestCert: true,
    reloadCallback: () => ({ ...NEXT, ...read() }),
  });
  expect(await servedName(ip)).toBe(NEXT_NAME);
  expect(await send(ip, '/other', { ...member(), ca: NEXT.cert })).toMatchObject({ status: 404 });
});

test.each([
  ['added before', [CA, ''], [CA, CA, '']],
  ['added after', ['', CA], ['', CA, CA]],
  ['removed before', [CA, CA, ''], [CA, '']],
])('a CA that is %s an empty optional file does not block a renewal', async (_, before, ca) => {
  const { ip } = await start({ ca: before, reloadCallback: () => ({ ...NEXT, ca }) });
  expect(await servedName(ip)).toBe(NEXT_NAME);
});

test.each<[string, string | string[], string | string[]]>([
  ['a CA file that became empty', [CA, CA, ''], [CA, '', '']],
  ['an optional file that is half written', [CA, ''], [CA, CA.slice(0, 5)]],
  ['an unchanged file with half a CA', [CA, CA.slice(0, 200)], [CA, CA.slice(0, 200)]],
  ['an unchanged CA that is indented', [CA, `  ${CA}`], [CA, `  ${CA}`]],
  ['an unchanged path as the only CA', 'ca.crt', 'ca.crt'],
  ['a list with only the optional file left', ['# none', CA], ['# none']],
])('%s blocks a renewal', async (_, before, ca) => {
  const { ip, warnings } = await start({ ca: before, reloadCallback: () => ({ ...NEXT, ca }) });
  await reloads(2);
  expect(warnings).toEqual([expect.stringContaining('ca is not')]);
  expect(await servedName(ip)).toBe(FIRST_NAME);
});

test('calls never overlap, a result from before stop() is dropped, and stop() ends the calls', async () => {
  let resolve = (_: SecureContextOptions): void => {};
  const reloadCallback = vi.fn(() => new Promise<SecureContextOptions>((settle) => (resolve = settle)));
  const { ip, transport, warnings, restart } = await start({ reloadCallback });
  await reloads(3);
  expect(warnings).toEqual([expect.stringContaining('still pending')]);
  await restart();
  expect(reloadCallback).toHaveBeenCalledTimes(1);
  resolve(NEXT);
  await reloads(1);
  expect(await servedName(ip)).toBe(FIRST_NAME);
  resolve(NEXT);
  expect(await servedName(ip)).toBe(NEXT_NAME);
  await transport.stop();
  await reloads(3);
  expect(reloadCallback).toHaveBeenCalledTimes(2);
});

test('a transport that failed to start stops reloading', async () => {
  const reloadCallback = vi.fn(member);
  const transport = new HttpTransport({ tls: { ...member(), reloadCallback } });
  await expect(transport.start(await listening(createServer()), answerPeer)).rejects.toThrow('cannot listen');
  await reloads(3);
  expect(reloadCallback).toHaveBeenCalledTimes(1);
});

test("a reload leaves the application's server alone", async () => {
  const server = createServer(member());
  const ip = await listening(server);
  const transport = new HttpTransport({ server, tls: { ...member(), reloadCallback: () => NEXT } });
  cleanups.push(() => transport.stop());
  await transport.start(ip, answerPeer);
  expect(await servedName(ip)).toBe(FIRST_NAME);
});

test('a reloadCallback that is not a function is an error', () => {
  const tls = { ...member(), reloadCallback: Promise.resolve(NEXT) as never };
  expect(() => new HttpTransport({ tls })).toThrow('tls.reloadCallback: expected a function');
});

test.for<unknown>(['', Buffer.alloc(0), [], [''], '\n', null])('an empty ca is an error (%#)', (ca) => {
  for (const requestCert of [true, false])
    expect(() => new HttpTransport({ tls: { ...member(), ca: ca as never, requestCert } })).toThrow(
      /^tls\.ca: .*it is empty/,
    );
});
