import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cleanups } from '../cleanups.ts';
import { isInstalled } from '../debian.ts';
import { otherThanRoot, type Postgres } from './postgres.ts';
import { Server } from './server.ts';

const PGBOUNCER = '/usr/sbin/pgbouncer';

export function hasPgBouncer(): Promise<boolean> {
  return isInstalled(PGBOUNCER, 'pgbouncer');
}

/**
 * Starts PgBouncer in transaction mode, and returns its port. PgBouncer runs until the end of the test. Its
 * only user is `postgres`, with the password `right`. The password is checked only if `settings` include an
 * `auth_type`.
 */
export async function startPgBouncer(
  postgres: Pick<Postgres, 'port'>,
  ...settings: readonly string[]
): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-pgbouncer-'));
  chmodSync(directory, 0o755);
  const [file, users] = [join(directory, 'pgbouncer.ini'), join(directory, 'users')];
  writeFileSync(users, '"postgres" "right"\n');
  const args = (port: string): string[] => {
    const lines = [
      '[databases]',
      `postgres = host=127.0.0.1 port=${postgres.port}`,
      `dropped = host=127.0.0.1 port=${postgres.port}`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'auth_type = trust',
      `auth_file = ${users}`,
      'admin_users = postgres',
      'pool_mode = transaction',
      'default_pool_size = 2',
      ...settings,
    ];
    writeFileSync(file, lines.join('\n'));
    return [file];
  };
  const bouncer = await Server.start({ name: PGBOUNCER, args, ...otherThanRoot() });
  cleanups.push(() => bouncer.end().then(() => rmSync(directory, { recursive: true })));
  return bouncer.port;
}
