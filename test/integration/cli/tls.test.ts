import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { RaftNode } from 'raftbeat';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { expect, test } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import { cleanups, raftbeat, SECRET } from './kit.ts';

const pem = (name: string) => fileURLToPath(new URL(`../../support/fixtures/tls/${name}`, import.meta.url));
const TLS = { key: readFileSync(pem('server.key')), cert: readFileSync(pem('server.crt')) };
const CA = ['--ca', pem('ca.crt')];
const ADVICE = 'if it uses TLS, start its URL with https://';

async function single(options: HttpTransportOptions): Promise<string> {
  const ip = await freeAddress();
  const node = new RaftNode({
    ip,
    members: [ip],
    transport: new HttpTransport({ secret: SECRET, ...options }),
  });
  cleanups.push(() => node.stop());
  await node.elect();
  return ip;
}

test.each([
  ['state', {}],
  ['state --voters --strict', {}],
  ['resign', {}],
  ['members --list', {}],
  ['members --add b', {}],
  ['schedules', { RAFTBEAT_SECRET: SECRET }],
  ['schedules', { RAFTBEAT_UI_TOKEN: 'a-token-of-some-length' }],
])('`raftbeat %s` asks for https:// if a TLS node is given as host:port (%#)', async (command, env) => {
  const { code, stderr } = await raftbeat([...command.split(' '), await single({ tls: TLS }), ...CA], env);
  expect(code).toBe(1);
  expect(stderr).toContain(`${ADVICE} (--ca, --cert and --key are otherwise ignored)`);
});

test('without TLS flags, only a node that hangs up gets that advice', async () => {
  expect((await raftbeat(['state', await single({ tls: TLS })])).stderr).toContain(`${ADVICE}\n`);
  expect((await raftbeat(['state', await freeAddress()])).stderr).toMatch(/ECONNREFUSED [\d.:]+\n/);
});

test('an https:// URL gets no such advice', async () => {
  const { stderr } = await raftbeat(['state', `https://${await freeAddress()}`, ...CA]);
  expect(stderr).toMatch(/ECONNREFUSED [\d.:]+\n/);
});

test('the TLS flags do not imply HTTPS', async () => {
  expect(
    await raftbeat(['state', '--voters', await single({}), ...CA], { RAFTBEAT_SECRET: SECRET }),
  ).toMatchObject({ code: 0 });
});

// nginx and Go servers answer plain HTTP on a TLS port with status 400, instead of hanging up.
test.each([
  ['http', 400, true],
  ['http', 502, false],
  ['https', 400, false],
])('a proxy that answers %s with status %i gets that advice: %s', async (scheme, status, isAdvised) => {
  const proxy = scheme === 'http' ? createServer() : createTlsServer(TLS);
  proxy.on('request', (_, response) => response.writeHead(status).end('<html>'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => proxy[Symbol.asyncDispose]());
  const url = `${scheme}://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  for (const command of ['state', 'schedules']) {
    const { code, stderr } = await raftbeat([command, url, ...CA], { RAFTBEAT_UI_TOKEN: SECRET });
    expect(code).toBe(1);
    expect(stderr).toContain(`status ${status}`);
    expect(stderr.includes(ADVICE)).toBe(isAdvised);
  }
});
