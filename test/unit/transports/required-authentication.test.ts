import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { MemoryStore, type RaftError, type Transport } from 'raftbeat';
import { dashboard } from 'raftbeat/dashboard';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { inMemory, Replica } from 'raftbeat/replicas';
import { WebSocketTransport } from 'raftbeat/websocket';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import { FAKE_BROKERS } from '../../support/transports/fake-brokers.ts';
import {
  answerPeer,
  ask,
  cleanups,
  client,
  member,
  SECRET,
  SNAPSHOT,
  serve,
} from '../../support/transports/http.ts';
import { Topic } from '../../support/transports/topic.ts';

afterEach(() => vi.unstubAllEnvs());

type Options = Pick<HttpTransportOptions, 'secret' | 'unauthenticated'>;
type Create = (options: Options) => Transport;

const ON_A_BUS = FAKE_BROKERS.map(({ name, transportOn }): [string, Create] => [
  name,
  (options) => transportOn(new Topic(), options),
]);
const WITH_SECRET: [string, Create][] = [
  ['HttpTransport', (options) => new HttpTransport(options)],
  ['a shared server', (options) => new HttpTransport({ ...options, server: createServer() })],
  ['a mounted handler', (options) => new HttpTransport({ ...options, listen: false })],
  ['WebSocketTransport', (options) => new WebSocketTransport(options)],
  ...ON_A_BUS,
];
const ALL: [string, Create][] = [
  ...WITH_SECRET,
  ['NacosTransport', (options) => new NacosTransport(options)],
];
const HTTP_BASED = [HttpTransport, WebSocketTransport, NacosTransport];

const UNEXPANDED = [
  `\${RAFTBEAT_SECRET}`,
  `\${RAFTBEAT_SECRET:-}\n`,
  `\${{ secrets.RAFTBEAT }}`,
  '$RAFTBEAT_SECRET',
  '$raftbeat_secret',
  '$BILLING_K8S_SECRET_2',
  '$billing_k8s_secret_2',
  '{{ raftbeat_secret }}',
  '"{{ .Values.raftbeat.secret }}"',
  '$(openssl rand -hex 32)',
  '"$(cat /run/secrets/raftbeat)"',
  '`openssl rand -hex 32`',
  '%RAFTBEAT_SECRET%',
  '%raftbeat_secret%',
  '%BILLING_K8S_SECRET_2%',
  '%billing_k8s_secret_2%',
  '# generate with openssl rand -hex 32',
  `'\${RAFTBEAT_SECRET}' # from the vault`,
];

const RANDOM = [
  `\${PREFIX}-6f1c0b7e9a24d835-\${SUFFIX}`,
  '$2b$12$KIXQJ4mH0d1s8uYw',
  '$A8F3K2Q9Z7X1M5N4',
  '$a8f3k2q9z7x1m5n4',
  '$f3Kq81_LwzT7mZ4p',
  '{{ prefix }}-6f1c0b7e9a24d835-{{ suffix }}',
  '#k3$Vq9%Lw2@xT7!mZ4p',
  '%f3Kq81LwzT7mZ4pXc9%',
  '%STAGE%-6f1c0b7e9a24d835-%REGION%',
  '6f1c0b7e9a24d835 # from the vault',
];

const TOKEN_USES = {
  dashboard: (token: string) => dashboard(new Replica({ record: inMemory({ warn: false }) }), { token }),
  'the status page': (token: string) => new HttpTransport({ secret: SECRET, ui: { token } }),
};

/** Returns the message of a refusal, which must name development last. */
function refusalOf(create: () => unknown): string {
  try {
    create();
  } catch (error) {
    expect(error).toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringMatching(/NODE_ENV=development in the command[^.]*$/),
    });
    return (error as RaftError).message;
  }
  throw new Error('it was not refused');
}

async function warningsAtStart(transport: Transport): Promise<string[]> {
  const codes: string[] = [];
  cleanups.push(() => transport.stop());
  await transport.start(
    await freeAddress(),
    answerPeer,
    () => {},
    ({ code }) => codes.push(code),
  );
  return codes;
}

function nodeFromEnv(http: HttpTransportOptions = {}, ip = '127.0.0.1:7001') {
  return fromEnv({ ip, members: [ip], store: new MemoryStore(), http });
}

describe.each([undefined, 'production', 'staging'])('with NODE_ENV=%s', (name) => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', name));

  test.each(ALL)('%s needs authentication, or unauthenticated: true', async (_, create) => {
    for (const options of [{}, { unauthenticated: false }])
      expect(refusalOf(() => create(options))).toContain('pass unauthenticated: true');
    expect(await warningsAtStart(create({ unauthenticated: true }))).toEqual([]);
  });

  test.each(WITH_SECRET)('%s starts with a secret, but not with an undefined one', async (_, create) => {
    expect(await warningsAtStart(create({ secret: SECRET }))).toEqual([]);
    expect(refusalOf(() => create({ secret: undefined as never }))).toContain('has no secret');
  });

  test.each(WITH_SECRET)(
    '%s refuses an unexpanded secret anywhere in a list, without quoting it',
    (_, create) => {
      for (const text of UNEXPANDED)
        for (const secret of [text, [SECRET, text]]) {
          const message = refusalOf(() => create({ secret, unauthenticated: true }));
          expect(message).toContain('so anyone can guess it');
          expect(message).not.toContain(text.trim());
        }
    },
  );

  test.each(Object.entries(TOKEN_USES))('%s refuses the same placeholders as a token', (_, use) => {
    for (const token of UNEXPANDED) {
      const message = refusalOf(() => use(token.trim()));
      expect(message).toMatch(/token holds only the text of .*Use a random token/);
      expect(message).not.toContain(token.trim());
    }
    for (const token of RANDOM) expect(() => use(token)).not.toThrow();
  });

  test('fromEnv names the variable that is missing or unexpanded', () => {
    for (const http of [{}, { server: createServer() }])
      expect(refusalOf(() => nodeFromEnv(http))).toMatch(
        /^RAFTBEAT_SECRET is required.*http: \{ unauthenticated: true \}/,
      );
    vi.stubEnv('RAFTBEAT_SECRETS', JSON.stringify([SECRET, UNEXPANDED[0]]));
    for (const read of [nodeFromEnv, secretsFromEnv])
      expect(refusalOf(read)).toMatch(/^RAFTBEAT_SECRETS holds/);
  });
});

describe('outside development', () => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', undefined));
  const MUTUAL = { ...member(), requestCert: true };

  test.each(HTTP_BASED)('client certificates replace a secret (%#)', (Kind) => {
    expect(() => new Kind({ tls: MUTUAL })).not.toThrow();
    expect(() => new Kind({ server: createTlsServer(MUTUAL) })).not.toThrow();
  });

  test.each<[string, HttpTransportOptions]>([
    ['are not requested', { tls: member() }],
    ['are not verified', { tls: { ...MUTUAL, rejectUnauthorized: false } }],
    [
      'are optional on a shared server',
      { server: createTlsServer({ ...MUTUAL, rejectUnauthorized: false }) },
    ],
    ['may come from any public CA', { server: createTlsServer({ ...MUTUAL, ca: '' }) }],
    ['apply only to the calls from a shared server', { server: createServer(), tls: MUTUAL }],
    ['apply only to the calls from a mounted handler', { listen: false, tls: MUTUAL }],
  ])('client certificates do not count if they %s', (_, options) => {
    for (const Kind of HTTP_BASED)
      expect(refusalOf(() => new Kind(options))).toContain('client certificates');
  });

  test.each(HTTP_BASED)(
    'with listen: false and mutual TLS, the refusal says to pass the server (%#)',
    (Kind) => {
      expect(refusalOf(() => new Kind({ listen: false, tls: MUTUAL }))).toMatch(
        /pass an HTTPS server that has requestCert and your own ca as the server option.*pass unauthenticated: true/,
      );
      expect(refusalOf(() => new Kind({ tls: member() }))).toContain('with tls.requestCert and tls.ca');
    },
  );

  test.each(RANDOM)('the secret %s is accepted, because it is not wholly a reference', (secret) =>
    expect(() => new HttpTransport({ secret })).not.toThrow(),
  );

  test('unauthenticated: true does not turn off a secret', async () => {
    const { ip } = await serve({ secret: SECRET, unauthenticated: true });
    expect(await ask(await client({ unauthenticated: true }), ip)).toMatchObject({ code: 'UNAUTHORIZED' });
    expect(await ask(await client({ secret: SECRET }), ip)).toEqual(SNAPSHOT);
  });

  test.each(ON_A_BUS)('%s can still adopt a secret in a rolling deploy', async (_, create) => {
    for (const unsigned of ['send', 'accept'])
      expect(await warningsAtStart(create({ secret: SECRET, unsigned } as Options))).toEqual([
        'NO_AUTHENTICATION',
      ]);
    expect(refusalOf(() => create({ unsigned: 'send' } as Options))).toContain('has no secret');
  });
});

describe.each(['development', 'test'])('with NODE_ENV=%s', (name) => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', name));

  test.each(ALL)('%s starts without authentication', async (_, create) => {
    expect(await warningsAtStart(create({}))).toEqual([]);
  });

  test.each(WITH_SECRET)('%s accepts an unexpanded secret', (_, create) => {
    expect(() => create({ secret: UNEXPANDED })).not.toThrow();
  });

  test.each(Object.entries(TOKEN_USES))('%s accepts a placeholder as a token', (_, use) => {
    expect(() => use('%RAFTBEAT_UI_TOKEN%')).not.toThrow();
  });

  test('fromEnv needs a secret only beyond loopback', () => {
    expect(() => nodeFromEnv()).not.toThrow();
    expect(() => nodeFromEnv({}, 'billing-0.test:7001')).toThrow('RAFTBEAT_SECRET is required');
  });
});

test.each([undefined, 'development'])('with NODE_ENV=%s, fromEnv accepts unauthenticated: true', (name) => {
  vi.stubEnv('NODE_ENV', name);
  expect(() => nodeFromEnv({ unauthenticated: true }, 'billing-0.test:7001')).not.toThrow();
});

test.each(ALL)('%s rejects a string as unauthenticated', (_, create) => {
  expect(() => create({ unauthenticated: 'false' as never })).toThrow('unauthenticated: expected a boolean');
});
