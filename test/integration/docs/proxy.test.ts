// Runs the manual's nginx configuration in front of three nodes, and its advice on shared HTTP/2 servers.
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createSecureServer } from 'node:http2';
import { join } from 'node:path';
import { RaftNode, type Transport } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { isInstalled } from '../../support/debian.ts';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import {
  answerPeer,
  ask,
  cleanups,
  listening,
  member,
  pem,
  rejection,
  SECRET,
  SNAPSHOT,
} from '../../support/transports/http.ts';
import { HTTP_BASED, starter } from '../../support/transports/http-based.ts';
import { peer } from '../../support/transports/websocket.ts';

const hasNginx = await isInstalled('nginx');

const [, CONFIGURATION = '', PROGRAM = ''] =
  /^```nginx\n(.*?)^```.*?^```javascript\n(.*?)^```/ms.exec(readDocument('src/docs/transports.md').text) ??
  [];

/** Starts nginx in front of `backend`, and returns its address. */
async function startNginx(backend: string, { isTls = false, configuration = CONFIGURATION } = {}) {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  for (const name of ['server.crt', 'server.key']) writeFileSync(join(directory, name), pem(name));
  const tls = isTls ? ' ssl; ssl_certificate server.crt; ssl_certificate_key server.key' : '';
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (it) => `${it}_temp_path ${it};`,
  );
  const args = (port: string): readonly string[] => {
    const site = configuration
      .replace('127.0.0.1:7002', backend)
      .replace('10.0.0.1:7001', `127.0.0.1:${port}${tls}`);
    const main = 'daemon off; master_process off; pid nginx.pid; events {}';
    writeFileSync(
      join(directory, 'nginx.conf'),
      `${main} http { access_log off; ${temporary.join('')}\n${site}}`,
    );
    return ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'];
  };
  const nginx = await Server.start({ name: 'nginx', args });
  cleanups.push(() => nginx.end());
  return nginx.address;
}

/** Checks an election, a large forwarded write and a failover. */
async function expectWorkingCluster(create: () => Promise<readonly [string, Transport]>): Promise<void> {
  const clock = new PatientClock();
  const transports = new Map([await create(), await create(), await create()]);
  const options = { members: [...transports.keys()], clock, registry: true, leaderTimeoutMs: 1_000 };
  const nodes = [...transports].map(([ip, transport]) => new RaftNode({ ...options, ip, transport }));
  cleanups.push(() => clock.during(Promise.all(nodes.map((node) => node.stop()))));
  await Promise.all(nodes.map((node) => node.start()));

  const writeThroughFollower = async (running: readonly RaftNode[], value: string): Promise<RaftNode> => {
    const findLeader = (): RaftNode | undefined => running.find((node) => node.isLeader());
    await clock.until(() => running.every(({ leader }) => leader !== null && leader.ip === findLeader()?.ip));
    const leader = findLeader() as RaftNode;
    await clock.during((running.find((node) => node !== leader) as RaftNode).publish('key', value));
    expect(leader.getDatum('key')?.value).toBe(value);
    return leader;
  };
  const first = await writeThroughFollower(nodes, '\u6c49'.repeat(60_000));
  await clock.during(first.stop());
  await writeThroughFollower(
    nodes.filter((node) => node !== first),
    'after the failover',
  );
}

describe.each(HTTP_BASED)('%s', (_, Transport) => {
  /** Starts nginx, and runs the manual's program with this transport and a free port. */
  async function behindNginx(): Promise<readonly [string, Transport]> {
    const backend = await freeAddress();
    const program = `${PROGRAM.replace('7002', backend.split(':')[1] as string)}return transport;`;
    const transport = new Function('HttpTransport', 'readFileSync', program)(Transport, () => `${SECRET}\n`);
    return [await startNginx(backend), transport];
  }

  test.runIf(hasNginx)("works behind the manual's nginx configuration", () =>
    expectWorkingCluster(behindNginx),
  );

  test.runIf(hasNginx)('works on a shared server if TLS ends at nginx', () =>
    expectWorkingCluster(async () => {
      const server = createServer();
      const ip = await startNginx(await listening(server), { isTls: true });
      return [ip, new Transport({ secret: SECRET, server, tls: { ca: pem('ca.crt') } })];
    }),
  );

  test.runIf(hasNginx)('passes a request of nearly bodyLimitBytes through nginx', async () => {
    const [ip, transport] = await behindNginx();
    cleanups.push(() => transport.stop());
    await transport.start(ip, answerPeer);
    const sender = await starter(Transport)({ secret: SECRET });
    const request = { type: 'read', key: 'k'.repeat(1_048_000) } as const;
    expect(await ask(sender.transport, ip, request)).toEqual(SNAPSHOT);
  });

  test('works on a shared HTTP/2 server with TLS and allowHTTP1', () =>
    expectWorkingCluster(async () => {
      const transport = new Transport({ secret: SECRET, listen: false, tls: { ca: pem('ca.crt') } });
      const server = createSecureServer({ ...member(), allowHTTP1: true }).on(
        'request',
        transport.handler as never,
      );
      if ('upgrade' in transport) server.on('upgrade', transport.upgrade);
      return [await listening(server), transport];
    }));
});

test.runIf(hasNginx)('WebSocketTransport names the upgrade that a bare proxy_pass drops', async () => {
  const configuration = CONFIGURATION.replaceAll(/^ *proxy_(set_header|http_version) .*$/gm, '');
  const proxy = await startNginx((await peer()).ip, { configuration });
  expect((await rejection((await peer()).ask(proxy))).message).toContain('passes the Upgrade header');
});
