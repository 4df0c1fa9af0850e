import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { condaPrograms } from '../conda.ts';
import { areInstalled } from '../debian.ts';
import { Server } from './server.ts';

/** An installation of MySQL or MariaDB. */
export interface MysqlProduct {
  readonly program: string;
  /** The command that fills the data directory. */
  readonly initialize: readonly [program: string, ...args: string[]];
  readonly options: readonly string[];
}

export interface Mysql {
  readonly server: Server;
  /** Connects as root to the database `billing`. */
  readonly url: string;
  readonly socketPath: string;
  /** Runs and commits statements as root, on a new connection. */
  sql(text: string, values?: string[]): Promise<RowDataPacket[]>;
  end(): Promise<void>;
}

export async function findMysql(): Promise<MysqlProduct | null> {
  const bin = await condaPrograms('mysql', 'mysql-server');
  if (bin === null) return null;
  const program = `${bin}/mysqld`;
  return {
    program,
    initialize: [program, '--no-defaults', '--initialize-insecure'],
    options: ['--mysqlx=OFF'],
  };
}

export async function findMariadb(): Promise<MysqlProduct | null> {
  const program = '/usr/sbin/mariadbd';
  const isThere = await areInstalled([
    [program, 'mariadb-server-core'],
    ['my_print_defaults', 'mariadb-client-core'],
  ]);
  if (!isThere) return null;
  const flags = ['--no-defaults', '--force', '--skip-test-db', '--auth-root-authentication-method=normal'];
  return { program, initialize: ['mariadb-install-db', ...flags], options: [] };
}

/** Starts a temporary server on loopback. */
export async function startMysql(
  { program, initialize: [initializer, ...args], options }: MysqlProduct,
  ...settings: readonly string[]
): Promise<Mysql> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-mysql-'));
  const socketPath = `${directory}/socket`;
  // A starting server deletes the temporary tables in its `tmpdir`, even those of other servers.
  const data = [`--datadir=${directory}/data`, `--tmpdir=${directory}`, `--user=${userInfo().username}`];
  await promisify(execFile)(initializer, [...args, ...data]);
  const fixed = ['--no-defaults', ...data, `--socket=${socketPath}`, '--bind-address=127.0.0.1'];
  const server = await Server.start({
    name: program,
    args: (port) => [...fixed, `--port=${port}`, ...options, ...settings],
  });
  const sql = async (text: string, values: string[] = [], database = 'billing'): Promise<RowDataPacket[]> => {
    const connection = await createConnection({
      socketPath,
      user: 'root',
      database,
      multipleStatements: true,
    });
    try {
      const [rows] = await connection.query<RowDataPacket[]>(text, values);
      await connection.commit();
      return rows;
    } finally {
      await connection.end();
    }
  };
  await server.waitUntilReady(() => sql('CREATE DATABASE billing', [], ''));
  const end = async (): Promise<void> => {
    await server.end();
    rmSync(directory, { recursive: true, force: true });
  };
  return { server, url: `mysql://root@${server.address}/billing`, socketPath, sql, end };
}
