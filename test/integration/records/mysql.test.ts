import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CREATE_TABLE } from '../../../examples/mysql-record.js';
import { condaPrograms } from '../../support/conda.js';
import { areInstalled } from '../../support/debian.js';
import { until } from '../../support/runs.js';
import { Server } from '../../support/servers/server.js';
import { FaultyProxy } from '../replicas/proxy.js';
import { connected, newReplica, recordSuite } from './suite.js';

const mysqlBin = await condaPrograms('mysql', 'mysql-server');
const USER = `--user=${userInfo().username}`;

describe.each([
  {
    name: 'MariaDB',
    isThere: await areInstalled([
      ['/usr/sbin/mariadbd', 'mariadb-server-core'],
      ['my_print_defaults', 'mariadb-client-core'],
    ]),
    program: '/usr/sbin/mariadbd',
    initialize: [
      'mariadb-install-db',
      '--no-defaults',
      '--force',
      '--auth-root-authentication-method=normal',
    ],
    options: [],
  },
  {
    name: 'MySQL',
    isThere: mysqlBin !== null,
    program: `${mysqlBin}/mysqld`,
    initialize: [`${mysqlBin}/mysqld`, '--no-defaults', '--initialize-insecure'],
    options: ['--mysqlx=OFF'],
  },
])(
  'when the example stores the lease in $name with autocommit off,',
  ({ isThere, program, initialize, options }) => {
    if (!isThere) return void test.skip('needs the server');
    let directory: string;
    let server: Server;
    const url = (database = 'billing') => `mysql://root@${server.address}/${database}`;

    async function sql(text: string, values: string[] = [], database?: string): Promise<void> {
      const connection = await createConnection(url(database));
      await connection
        .query(text, values)
        .then(() => connection.commit())
        .finally(() => connection.end());
    }

    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), 'raftbeat-mysql-'));
      const data = `--datadir=${directory}/data`;
      execFileSync(initialize[0]!, [...initialize.slice(1), data, USER], { stdio: 'pipe' });
      const fixed = ['--no-defaults', data, USER, `--socket=${directory}/socket`, '--bind-address=127.0.0.1'];
      server = await Server.start({
        name: program,
        args: (port) => [...fixed, `--port=${port}`, '--autocommit=0', ...options],
      });
      await until(
        () => sql('CREATE DATABASE billing', [], '').catch(() => null),
        () => 'the server',
      );
      await sql(CREATE_TABLE);
    });
    afterAll(async () => {
      await server.end();
      rmSync(directory, { recursive: true, force: true });
    });

    recordSuite(
      { url, remove: (name) => sql('DELETE FROM raftbeat_records WHERE name = ?', [name]) },
      { onVirtualTime: false },
    );

    test('start() fails if the table does not exist', async () => {
      await expect(newReplica(connected(url('mysql')).open('billing')).start()).rejects.toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringContaining("raftbeat_records' doesn't exist"),
      });
    });

    test('the leader keeps leadership when its connection hangs', async () => {
      using proxy = await FaultyProxy.start(server.port);
      const leader = newReplica(
        connected(`mysql://root@127.0.0.1:${proxy.port}/billing`).open('silent'),
        5_000,
      );
      const { signal } = await leader.elect();
      proxy.silence();
      await delay(5_000);
      expect([signal.aborted, leader.warnings.length]).toEqual([false, 1]);
      await leader.stop();
    });

    test('blocked UPDATE statements do not pile up while another session locks the lease row', async () => {
      const replica = newReplica(connected(url()).open('locked'), 1_000);
      await replica.elect();
      const locker = await createConnection(url());
      await locker.query("SELECT * FROM raftbeat_records WHERE name = 'locked' FOR UPDATE");
      await delay(6_000);
      const [waiting] = await locker.query(
        "SELECT id FROM information_schema.processlist WHERE info LIKE 'UPDATE%'",
      );
      await locker.end();
      expect((waiting as unknown[]).length).toBeLessThanOrEqual(4);
      await replica.elect();
    });

    test('a leader is elected again after the database server crashes', async () => {
      const replica = newReplica(connected(url()).open('crash'));
      const { fencingToken } = await replica.elect();
      await server.end();
      await expect.poll(() => replica.isLeader()).toBe(false);
      await server.restart();
      expect((await replica.elect()).fencingToken).toBeGreaterThanOrEqual(fencingToken);
    });
  },
);
