/** Fencing in MongoDB: the filter checks the token, and an update of one document is atomic. */
import { MongoClient, MongoServerError } from 'mongodb';
import type { Guarded } from './guarded.ts';

const DUPLICATE_KEY = 11_000;

interface Report {
  readonly _id: string;
  readonly token: number;
  readonly value: string;
}

export async function inMongo(url: string, name = 'report'): Promise<Guarded> {
  const client = await new MongoClient(url).connect();
  // With a weaker write concern, a failover or a crash could undo the write that stored the newest token.
  const writeConcern = { w: 'majority', journal: true } as const;
  const reports = client.db().collection<Report>('reports', { writeConcern, readPreference: 'primary' });

  async function write(token: number, value: string): Promise<boolean> {
    // Unlike `$lte`, this also matches a document that has no token yet.
    const filter = { _id: name, token: { $not: { $gt: token } } };
    const update = { $set: { token, value } };
    try {
      await reports.updateOne(filter, update, { upsert: true });
      return true;
    } catch (error) {
      const exists =
        error instanceof MongoServerError && error.code === DUPLICATE_KEY && error['keyPattern']?._id;
      if (!exists) throw error;
      // The document has a higher token, or another writer has just created it, possibly with a lower one.
      return (await reports.updateOne(filter, update)).matchedCount === 1;
    }
  }

  return {
    write,
    read: () => reports.findOne({ _id: name }, { projection: { _id: 0, token: 1, value: 1 } }),
    close: () => client.close(),
  };
}
