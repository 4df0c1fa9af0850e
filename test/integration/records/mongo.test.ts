import { MongoClient } from 'mongodb';
import { inMongo } from 'raftbeat/replicas';
import { recordContract } from 'raftbeat/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nowMs } from '../../bench/failover/watch.ts';
import { snippetsOfKind } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { cleanups } from '../../support/cleanups.ts';
import { withoutPauseWarnings } from '../../support/patience.ts';
import { freeAddress } from '../../support/ports.ts';
import { command, findMongo, ReplicaSet, startMongod } from '../../support/servers/mongo.ts';
import { Fleet } from '../replicas/fleet.ts';
import { connected, newReplica, recordSuite } from './suite.ts';

const bin = await findMongo();
const call = (timeoutMs = 60_000) => ({ signal: AbortSignal.timeout(timeoutMs), timeoutMs });

describe.skipIf(bin === null)('with the lease stored in a MongoDB replica set,', () => {
  let set: ReplicaSet;
  let client: MongoClient;
  beforeAll(async () => {
    set = await ReplicaSet.start(bin!);
    client = new MongoClient(set.url, { w: 'majority' });
  });
  afterAll(async () => {
    await client.close();
    await set.end();
  });

  recordSuite({
    url: () => set.url,
    remove: (name) => client.db().collection<{ _id: string }>('raftbeat').deleteOne({ _id: name }),
  });

  test("the manual's program runs its job", async () => {
    await using workspace = await Workspace.create();
    const run = workspace.run([workspace.add(snippetsOfKind('mongodb')[0]!)], { DATABASE_URL: set.url });
    await run.says(/running the job/);
    expect(withoutPauseWarnings(run.stderr)).toBe('');
  });

  test('the `SharedRecord` contract tests pass in a collection whose collation ignores case and spaces', async () => {
    const collation = { locale: 'en', strength: 1, alternate: 'shifted' };
    const collection = await client.db().createCollection('collated', { collation });
    await inMongo(collection, 'billing').swap(null, 'a', call());
    await expect(inMongo(collection, 'Billing').read(call())).rejects.toMatchObject({
      code: 'STORE_MISMATCH',
    });
    const cases = recordContract({ open: (name) => inMongo(collection, name) });
    await expect(Promise.all(cases.map(({ run }) => run()))).resolves.toHaveLength(cases.length);
  });

  test('start() fails if the collection holds unrelated documents', async () => {
    const users = client.db().collection<{ _id: string }>('users');
    await users.createIndex({ email: 1 }, { unique: true });
    await users.insertOne({ _id: 'taken' });
    await expect(newReplica(inMongo(users, 'taken')).start()).rejects.toMatchObject({
      code: 'STORE_MISMATCH',
    });
    await expect(newReplica(inMongo(users, 'free')).start()).rejects.toMatchObject({ code: 'STORE_FAILED' });
  });

  test.each([{ raw: true }, { promoteValues: false }])(
    'the `SharedRecord` contract tests pass with the client options %j',
    async (options) => {
      const own = new MongoClient(set.url, options);
      cleanups.push(() => own.close());
      const cases = recordContract({ open: (name) => inMongo(own.db().collection('raftbeat'), name) });
      await expect(Promise.all(cases.map(({ run }) => run()))).resolves.toHaveLength(cases.length);
    },
  );

  test('the health report advises calling `client.connect()` after the initial connection attempt has timed out', async () => {
    const url = `mongodb://${await freeAddress()}/test?serverSelectionTimeoutMS=100`;
    const replica = newReplica(connected(url).open('billing'));
    await replica.start();
    await expect.poll(() => replica.metrics().health.text).toContain('await client.connect()');
  });

  test('start() fails if the password is wrong or the user lacks privileges', async () => {
    const server = await startMongod(bin!, set.directory, '--auth');
    cleanups.push(() => server.end());
    await command(server, { createUser: 'admin', pwd: 'right', roles: ['userAdmin'] });
    for (const [password, reason] of [
      ['wrong', 'Authentication failed'],
      ['right', 'not authorized'],
    ]) {
      const url = `mongodb://admin:${password}@${server.address}/test?authSource=admin`;
      await expect(newReplica(connected(url).open('billing'), 10_000).start()).rejects.toMatchObject({
        code: 'STORE_FAILED',
        message: expect.stringContaining(reason!),
      });
    }
  });

  test('a MongoDB failover loses no acknowledged `swap()`, and the replicas elect a leader again', async () => {
    await using fleet = new Fleet(set.url);
    await fleet.start(3);
    await fleet.nextLeader();
    const record = connected(set.url).open('counter');
    expect(await record.swap(null, '0', call())).toBe(true);

    // The secondaries stop replicating, so any write that only the primary has is lost when the primary
    // fails.
    const primary = await set.primary();
    const secondaries = set.members.filter((member) => member !== primary);
    const setReplication = (mode: string) =>
      Promise.all(
        secondaries.map((member) => command(member, { configureFailPoint: 'stopReplProducer', mode })),
      );
    await setReplication('alwaysOn');
    let acknowledged = 0;
    const swap = () => record.swap(`${acknowledged}`, `${acknowledged + 1}`, call(1_000)).catch(() => false);
    while (acknowledged < 10 && (await swap())) acknowledged++;
    await primary.end();
    await setReplication('off');
    await set.primary();
    const readyAt = nowMs();

    await expect.poll(async () => Number(await record.read(call()))).toBeGreaterThanOrEqual(acknowledged);
    expect(acknowledged).toBeLessThan(10);
    await fleet.find('leading', ({ at }) => at > readyAt);
    expect(fleet.entries('warning').filter(({ text }) => text?.startsWith('RECORD_ROLLED_BACK'))).toEqual([]);
  });
});
