import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import type { ConnectionOptions } from 'mysql2';
import { inMysql } from 'raftbeat/mysql';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { optionsOfProfile } from '../../../src/workarounds/mysql-tls.ts';
import { cleanups } from '../../support/cleanups.ts';
import { isInstalled } from '../../support/debian.ts';
import { findMariadb, type Mysql, startMysql } from '../../support/servers/mysql.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { newReplica } from './suite.ts';

const product = (await isInstalled('openssl')) ? await findMariadb() : null;

describe.skipIf(product === null)('inMysql with TLS', () => {
  let db: Mysql;
  let directory: string;

  /** Writes a self-signed certificate for `name`, and returns it. */
  function certify(name: string): string {
    const args = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=test -addext subjectAltName=${name}`;
    execFileSync('openssl', args.split(' '), { cwd: directory, stdio: 'ignore' });
    return readFileSync(join(directory, 'cert'), 'utf8');
  }

  async function install(name: string): Promise<string> {
    const ca = certify(name);
    await db.sql('FLUSH SSL');
    return ca;
  }

  function read(options: ConnectionOptions): Promise<unknown> {
    const record = inMysql(options, 'billing').dedicated!();
    return record
      .read(new AbortController())
      .catch(String)
      .finally(() => record.close());
  }

  beforeAll(async () => {
    const [path, remove] = await makeDirectory();
    directory = path;
    certify('DNS:localhost');
    db = await startMysql(product!, `--ssl-cert=${path}/cert`, `--ssl-key=${path}/key`);
    return remove;
  });
  afterAll(() => db.end());

  test.each([
    ['localhost', 'DNS:localhost', true],
    ['localhost', 'DNS:other.test', false],
    ['localhost', 'IP:127.0.0.1', false],
    ['127.0.0.1', 'IP:127.0.0.1', true],
    ['127.0.0.1', 'IP:127.0.0.2', false],
    ['127.0.0.1', 'DNS:localhost', false],
  ])('at %s, a certificate for %s passes the check of its name: %s', async (host, name, isValid) => {
    const ca = await install(name);
    const profile = optionsOfProfile('Amazon RDS') as { ca: string[] };
    const original = { ...profile };
    profile.ca = [ca];
    cleanups.push(() => Object.assign(profile, original));
    const uri = `mysql://root@${host}:${db.server.port}/billing`;
    const strict: ConnectionOptions[] = [
      { uri, ssl: { ca } },
      { uri: `${uri}?ssl-mode=VERIFY_IDENTITY`, ssl: { ca, verifyIdentity: false } },
      { uri: `${uri}?sslaccept=strict`, ssl: { ca, rejectUnauthorized: false } },
      { uri, ssl: 'Amazon RDS' },
    ];
    // The second login can resume the TLS session of the first.
    for (const options of [...strict, ...strict])
      expect(await read(options)).toEqual(
        isValid ? null : expect.stringMatching(/does not match.*ssl.verifyIdentity/),
      );
    expect(await read({ uri, ssl: { ca, verifyIdentity: false } })).toBeNull();
    for (const ssl of [{ ca }, 'Amazon RDS'])
      expect(await read({ uri: `${uri}?ssl-mode=VERIFY_CA`, ssl })).toBeNull();
  });

  test('`ssl: false` does not turn off the TLS of the URL', async () => {
    const accepts = async () => Number((await db.sql("SHOW GLOBAL STATUS LIKE 'Ssl_accepts'"))[0]?.['Value']);
    const before = await accepts();
    expect(await read({ uri: `${db.url}?ssl={"rejectUnauthorized":false}`, ssl: false as never })).toBeNull();
    expect(await accepts()).toBe(before + 1);
  });

  test.each(['end', 'resetAndDestroy'] as const)(
    'handshakes that are cut by %s() back off, and are not blamed on the certificate',
    async (cut) => {
      const ca = await install('IP:127.0.0.1');
      const logins: number[] = [];
      const relay = createServer((client) => {
        const server = connect(db.server.port, '127.0.0.1').on('error', () => {});
        server.pipe(client.on('error', () => {}).on('close', () => server.destroy()));
        if (logins.push(performance.now()) > 3) client.pipe(server);
        // The request for TLS has 36 bytes, and the TLS handshake follows.
        else client.on('data', () => client.bytesRead > 36 && client[cut]());
      });
      await once(relay.listen(0, '127.0.0.1'), 'listening');
      cleanups.push(() => void relay.close());
      const { port } = relay.address() as AddressInfo;
      const replica = newReplica(inMysql({ uri: db.url, port, ssl: { ca } }, cut));
      await replica.elect();
      expect(logins[3]! - logins[0]!).toBeGreaterThan(6_900);
      expect(replica.warnings[0]).toMatch(/^RECORD_UNAVAILABLE.*was dropped.*5 minutes/);
      expect(replica.warnings[0]).not.toContain('certificate');
    },
  );

  test('an untrusted certificate causes a warning and few logins, and a trusted one ends the outage', async () => {
    const ca = await install('IP:127.0.0.1');
    const restore = ['key', 'cert'].map(
      (file) => [join(directory, file), readFileSync(join(directory, file))] as const,
    );
    await install('IP:127.0.0.1');
    const logins: number[] = [];
    const stream = () => {
      logins.push(performance.now());
      return connect(db.server.port, '127.0.0.1');
    };
    const replica = newReplica(inMysql({ uri: db.url, ssl: { ca }, stream }, 'untrusted'));
    await replica.start();
    await expect.poll(() => logins.length).toBe(3);
    expect(logins[2]! - logins[0]!).toBeGreaterThan(2_900);
    expect(replica.warnings[0]).toMatch(
      /^RECORD_UNAVAILABLE.*certificate.*\{ ca \}.*blocks every client.*5 minutes/,
    );
    for (const [path, content] of restore) writeFileSync(path, content);
    await db.sql('FLUSH SSL');
    await replica.elect();
  });
});
