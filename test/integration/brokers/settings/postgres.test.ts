import { chmodSync, chownSync, copyFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { hasPostgres, otherThanRoot, startPostgres } from '../../../support/servers/postgres.ts';
import { BusProgram, CERT, KEY, LEADS, LOGIN, PASSWORD, SECRET, TRUST, temporaryDirectory } from './suite.ts';

const program = BusProgram.ofExample('pubsub/postgres.ts');

/** PostgreSQL takes only a key that belongs to its own user. */
async function tlsSettings(): Promise<readonly string[]> {
  const directory = await temporaryDirectory();
  const [cert, key] = [join(directory, 'cert'), join(directory, 'key')];
  copyFileSync(CERT, cert);
  copyFileSync(KEY, key);
  chmodSync(key, 0o600);
  for (const path of [directory, cert, key]) chownSync(path, otherThanRoot().uid ?? -1, -1);
  return ['ssl=on', `ssl_cert_file=${cert}`, `ssl_key_file=${key}`];
}

describe.runIf(await hasPostgres())('the pg example', () => {
  test('logs in over TLS, and prints no password if a login fails or a connection ends', async () => {
    const server = await startPostgres(...(await tlsSettings()));
    cleanups.push(() => server.end());
    const admin = new pg.Client(server.url).on('error', () => {});
    await admin.connect();
    await admin.query(`create user billing password '${PASSWORD}'`);
    const urlOf = (login: string) =>
      `postgresql://${login}@127.0.0.1:${server.port}/postgres?sslmode=verify-full`;
    await program.expectToFail(/password authentication failed/, urlOf(`billing:${SECRET}`), TRUST);

    const run = await program.start(urlOf(LOGIN), TRUST);
    await run.says(LEADS);
    const sessions = "pg_stat_ssl join pg_stat_activity using (pid) where usename = 'billing'";
    expect((await admin.query(`select distinct ssl from ${sessions}`)).rows).toEqual([{ ssl: true }]);
    await server.crash();
    await run.says(/ECONNREFUSED/);
    expect(run.output).not.toContain(SECRET);
  });

  test('refuses a server without the required TLS, and an unparsable URL', async () => {
    const server = await startPostgres();
    cleanups.push(() => server.end());
    await program.expectToFail(/does not support SSL/, `${server.url}?sslmode=require`);
    await program.expectToFail(/Invalid URL/, `postgres://${LOGIN}@127.0.0.1:port`);
  });
});
