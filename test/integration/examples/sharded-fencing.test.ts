// Runs the MongoDB fencing example on a collection that is sharded by another key than `_id`. Such a
// collection enforces a unique `_id` only within each shard.
import { type Collection, MongoClient } from 'mongodb';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Guarded } from '../../../examples/fencing/guarded.ts';
import { inMongo } from '../../../examples/fencing/mongodb.ts';
import { cleanups } from '../../support/cleanups.ts';
import { findMongo, ShardedCluster } from '../../support/servers/mongo.ts';

const mongo = await findMongo();

describe.skipIf(mongo === null)('fencing in a sharded MongoDB collection', () => {
  let cluster: ShardedCluster;
  let reports: Collection<{ _id: string; tenant?: string }>;

  beforeAll(async () => {
    cluster = await ShardedCluster.start(mongo as string);
    return () => cluster.end();
  });
  beforeAll(async () => {
    const client = new MongoClient(cluster.url);
    const admin = client.db('admin');
    // The second shard gets the tenants from "m" on. A document without a tenant stays on the first.
    await admin.command({ enableSharding: 'test', primaryShard: 'one' });
    await admin.command({ shardCollection: 'test.reports', key: { tenant: 1 } });
    await admin.command({ split: 'test.reports', middle: { tenant: 'm' } });
    await admin.command({ moveChunk: 'test.reports', find: { tenant: 'm' }, to: 'two' });
    reports = client.db().collection('reports');
    return () => client.close();
  });

  async function open(name: string, query = ''): Promise<Guarded> {
    const report = await inMongo(cluster.url + query, name);
    cleanups.push(() => report.close());
    return report;
  }

  test.each(['acme', 'zenith'])('rejects a stale write to the document of the tenant %s', async (tenant) => {
    const _id = `report of ${tenant}`;
    await reports.insertOne({ _id, tenant });
    const report = await open(_id);
    expect([await report.write(6, 'current'), await report.write(5, 'stale')]).toEqual([true, false]);
    expect(await reports.find({ _id }).toArray()).toEqual([{ _id, tenant, token: 6, value: 'current' }]);
  });

  test('accepts the current token even if two shards hold the same _id', async () => {
    await reports.insertMany([{ _id: 'twice', tenant: 'zenith' }, { _id: 'twice' }]);
    // Without retryable writes, the update counts a match on each shard.
    const report = await open('twice', '?retryWrites=false');
    expect([await report.write(6, 'current'), await report.write(5, 'stale')]).toEqual([true, false]);
  });

  test('keeps one document with the highest token, even if a stale one creates it at the same moment', async () => {
    for (let round = 0; round < 30; round++) {
      const _id = `race-${round}`;
      const [stale, current] = [await open(_id), await open(_id)];
      const [, isWritten] = await Promise.all([stale.write(1, 'stale'), current.write(2, 'current')]);
      expect(isWritten).toBe(true);
      expect(await reports.find({ _id }).toArray()).toMatchObject([{ token: 2, value: 'current' }]);
    }
  });
});
