// Semi-synchronous replication without a standby makes every commit wait, and keeps its thread after the client has left.
import { connect } from 'node:net';
import { inMysql } from 'raftbeat/mysql';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { IS_BRIEF } from '../../support/brief.ts';
import { cleanups } from '../../support/cleanups.ts';
import { findMariadb, findMysql, type Mysql, startMysql } from '../../support/servers/mysql.ts';
import { newReplica } from './suite.ts';

const MARIADB = { name: 'MariaDB', prefix: 'rpl_semi_sync_master', flags: ['--log-bin', '--server-id=1'] };
const MYSQL = {
  name: 'MySQL',
  prefix: 'rpl_semi_sync_source',
  flags: ['--plugin-load-add=semisync_source.so'],
};

describe.each([
  { ...MARIADB, product: await findMariadb() },
  ...(IS_BRIEF ? [] : [{ ...MYSQL, product: await findMysql() }]),
])('while $name waits for a standby', ({ product, prefix, flags }) => {
  if (product === null) return void test.skip('needs the server');
  let db: Mysql;

  beforeAll(async () => {
    db = await startMysql(product, ...flags);
    await db.sql(`CREATE USER app; GRANT CREATE, SELECT, INSERT, UPDATE ON billing.* TO app;
      SET GLOBAL ${prefix}_timeout = 3600000`);
  });
  afterAll(() => db.end());

  test.each(['AFTER_SYNC', 'AFTER_COMMIT'])(
    'at %s, each record leaves one write waiting, and work resumes when the wait ends',
    async (point) => {
      let logins = 0;
      const stream = () => {
        logins++;
        return connect(db.server.port, '127.0.0.1');
      };
      const open = (name: string) =>
        inMysql({ user: 'app', database: 'billing', stream }, `${name}-${point}`);
      const replicas = [1, 2].map(() => newReplica(open('lease'), 1_000));
      const hasLeader = () => replicas.some((replica) => replica.isLeader());
      await Promise.all(replicas.map((replica) => replica.start()));
      await expect.poll(hasLeader).toBe(true);
      const state = open('state');
      const write = async (timeoutMs: number) => {
        const call = { signal: AbortSignal.timeout(timeoutMs) };
        return state.swap(await state.read(call), crypto.randomUUID(), call);
      };

      const resume = () => db.sql(`SET GLOBAL ${prefix}_enabled = OFF`);
      cleanups.push(resume);
      await db.sql(`SET GLOBAL ${prefix}_wait_point = ${point}, GLOBAL ${prefix}_enabled = ON`);
      for (let round = 0; round < 5; round++) await expect(write(500)).rejects.toThrow();
      await expect(write(10_000)).rejects.toThrow('an earlier write is still waiting');
      await expect.poll(hasLeader).toBe(false);
      const before = logins;
      await expect.poll(() => logins).toBeGreaterThan(before + 15);
      const threads = await db.sql('SHOW PROCESSLIST');
      const writes = threads.filter(({ User, Info }) => User === 'app' && /^(UPDATE|INSERT)/.test(Info));
      expect(writes.length).toBeLessThanOrEqual(replicas.length + 1);

      await resume();
      await expect.poll(hasLeader).toBe(true);
      await expect.poll(() => write(10_000)).toBe(true);
    },
  );
});
