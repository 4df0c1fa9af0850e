import { MongoClient } from 'mongodb';
import { describe } from 'vitest';
import { command, findMongo, startMongod } from '../../../support/servers/mongo.ts';
import { makeDirectory } from '../../../support/temp-directory.ts';
import { connectionFaultSuite, type FaultServer } from './suite.ts';

const bin = await findMongo();

async function start(): Promise<FaultServer> {
  const [directory, remove] = await makeDirectory();
  const server = await startMongod(bin!, directory, '--auth');
  await command(server, { createUser: 'admin', pwd: 'right', roles: ['root'] });
  const client = new MongoClient(`mongodb://admin:right@${server.address}/admin`);
  const [admin, db] = [client.db(), client.db('billing')];
  await db.command({ createUser: 'app', pwd: 'right', roles: ['readWrite'] });
  return {
    url: `mongodb://app:right@${server.address}/billing?directConnection=true`,
    crash: () => server.end(),
    stall: () => server.stall(),
    recover: () => server.restart(),
    async end() {
      await client.close();
      await server.end();
      await remove();
    },
    async changeCredentials() {
      await db.command({ updateUser: 'app', pwd: 'new' });
      return () => db.command({ updateUser: 'app', pwd: 'right' });
    },
    // A standalone server has no row locks. A backup locks all writes instead.
    async lock() {
      await admin.command({ fsync: 1, lock: true });
      return {
        countWaiting: async () =>
          (await admin.command({ currentOp: 1, 'command.update': 'raftbeat' }))['inprog'].length,
        release: () => admin.command({ fsyncUnlock: 1 }),
      };
    },
  };
}

// A standalone server never turns read-only. `../mongo.test.ts` tests the failover of a replica set.
describe.skipIf(bin === null)('connection faults on a standalone MongoDB', () =>
  connectionFaultSuite({
    start: async () => [await start(), await start()],
    hasReadOnlyMode: false,
    hasLocks: true,
    pooled: {
      uses: ['lease', 'schedules'],
      page: 'src/docs/mongodb.md',
      limit: /until you stop the old server/,
    },
  }),
);
