import { createConnection } from 'mysql2/promise';
import { type MysqlProduct, startMysql } from '../../../support/servers/mysql.ts';
import type { Backend, FaultServer } from './suite.ts';

async function start(product: MysqlProduct): Promise<FaultServer> {
  const { server, socketPath, sql, end } = await startMysql(product);
  await sql(
    `CREATE USER app IDENTIFIED BY 'right'; GRANT CREATE, SELECT, INSERT, UPDATE ON billing.* TO app`,
  );
  return {
    url: `mysql://app:right@${server.address}/billing?allowPublicKeyRetrieval=true`,
    crash: () => server.end(),
    recover: () => server.restart(),
    end,
    stall: () => server.stall(),
    // The server never blocks 127.0.0.1, so count the aborted logins whose address it could read.
    async countFailedHandshakes() {
      const count = async (name: string) =>
        Number((await sql('SHOW GLOBAL STATUS LIKE ?', [name]))[0]?.['Value']);
      return (await count('Aborted_connects')) - (await count('Connection_errors_peer_address'));
    },
    async changeCredentials() {
      await sql(`ALTER USER app IDENTIFIED BY 'new'`);
      return () => sql(`ALTER USER app IDENTIFIED BY 'right'`);
    },
    setReadOnly: (isReadOnly) => sql(`SET GLOBAL read_only = ${Number(isReadOnly)}`),
    async lock(names) {
      const locker = await createConnection({ socketPath, user: 'root', database: 'billing' });
      await locker.beginTransaction();
      await locker.query('SELECT * FROM raftbeat_records WHERE name IN (?) FOR UPDATE', [names]);
      return {
        countWaiting: async () =>
          (await sql(`SELECT id FROM information_schema.processlist WHERE info LIKE 'UPDATE%'`)).length,
        release: () => locker.end(),
      };
    },
  };
}

export function mysqlBackend(product: MysqlProduct): Backend {
  return {
    start: async () => [await start(product), await start(product)],
    hasReadOnlyMode: true,
    hasLocks: true,
  };
}
