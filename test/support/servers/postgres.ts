import { execFile, execFileSync } from 'node:child_process';
import { chownSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { condaPrograms } from '../conda.ts';
import { isInstalled } from '../debian.ts';
import { Server } from './server.ts';

const VERSIONS = '/usr/lib/postgresql';
const run = promisify(execFile);

/** Whether PostgreSQL is available. */
export async function hasPostgres(): Promise<boolean> {
  return (await findPrograms()) !== null;
}

/** Returns the directory of Debian's server, or of conda-forge's if `POSTGRES_VERSION` names a major version. */
async function findPrograms(): Promise<string | null> {
  // Debian's package is needed in either case, for the user `postgres` and the client programs.
  if (!(await isInstalled('pg_lsclusters', 'postgresql'))) return null;
  const version = process.env['POSTGRES_VERSION'];
  if (version) return condaPrograms(`postgresql-${version}`, `postgresql=${version}`);
  return `${VERSIONS}/${readdirSync(VERSIONS)[0]}/bin`;
}

export interface Postgres {
  readonly url: string;
  readonly port: number;
  /** Stops all server processes without a checkpoint, and discards unwritten WAL. */
  crash(): Promise<void>;
  /** Starts the server after a crash, and waits for recovery. */
  recover(): Promise<void>;
  /** Stalls new logins. */
  stall(): Disposable;
  /** Starts a streaming standby from a base backup. */
  standby(): Promise<Postgres>;
  /** Turns a standby into a primary. */
  promote(): Promise<void>;
  end(): Promise<void>;
}

/**
 * Starts a temporary server on loopback. fsync is off unless `settings` turn it on. Every role except
 * `postgres` needs a password.
 */
export function startPostgres(...settings: readonly string[]): Promise<Postgres> {
  return launch(['initdb', '-U', 'postgres', '-A', 'trust', '--no-sync'], settings);
}

/** @param create the command that fills the data directory */
async function launch([program, ...args]: readonly string[], settings: readonly string[]): Promise<Postgres> {
  const bin = await findPrograms();
  if (bin === null) throw new Error('PostgreSQL is not installed; check hasPostgres() first');
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-postgres-'));
  const user = otherThanRoot();
  if (user.uid !== undefined) chownSync(directory, user.uid, -1);
  await run(`${bin}/${program}`, ['-D', directory, ...args], user);
  writeFileSync(
    join(directory, 'pg_hba.conf'),
    'host all,replication postgres all trust\nhost all all all scram-sha-256\n',
  );
  const server = await Server.start({
    name: `${bin}/postgres`,
    args: (port) => [
      '-D',
      directory,
      '-p',
      port,
      '-k',
      '',
      '-F',
      ...settings.map((setting) => `--${setting}`),
    ],
    ...user,
  });
  const address = ['-h', '127.0.0.1', '-p', String(server.port)];
  // The port opens before the server accepts queries.
  const ready = () => server.waitUntilReady(() => run(`${bin}/pg_isready`, address));
  await ready();
  return {
    url: `postgres://postgres@${server.address}/postgres`,
    port: server.port,
    crash: async () => {
      await run(`${bin}/pg_ctl`, ['stop', '-D', directory, '-m', 'immediate'], user);
    },
    recover: () => server.restart().then(ready),
    stall: () => server.stall(),
    standby: () => launch(['pg_basebackup', ...address, '-U', 'postgres', '-c', 'fast', '-N', '-R'], []),
    promote: async () => {
      await run(`${bin}/pg_ctl`, ['promote', '-D', directory], user);
    },
    end: async () => {
      await server.end();
      rmSync(directory, { recursive: true, force: true, maxRetries: 50, retryDelay: 20 });
    },
  };
}

/**
 * Returns spawn options that switch from root to the user `postgres`, because PostgreSQL and PgBouncer refuse
 * to run as root.
 */
export function otherThanRoot(): { readonly uid?: number } {
  if (process.getuid?.() !== 0) return {};
  return { uid: Number(execFileSync('id', ['-u', 'postgres'], { encoding: 'utf8' })) };
}
