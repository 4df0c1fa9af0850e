import { MongoClient } from 'mongodb';
import pg from 'pg';
import * as mysql from 'raftbeat/mysql';
import type { SharedRecord } from 'raftbeat/replicas';
import * as current from 'raftbeat/replicas';

/** A client of the database or Kubernetes API server that stores the replicas' lease. */
export interface Records {
  open(name: string): SharedRecord;
  close(): Promise<unknown>;
}

/**
 * Connects to any supported database, or to a Kubernetes API server. A `kubernetes:` URL has the service
 * account's directory as its path. The adapters come from this version, unless a release's are given.
 */
export function connect(url: string, adapters: typeof current & Partial<typeof mysql> = current): Records {
  const { inKubernetes, inMongo, inMysql = mysql.inMysql, inPostgres } = adapters;
  if (url.startsWith('kubernetes:')) {
    const { hostname, port, pathname: directory } = new URL(url);
    const open = (name: string): SharedRecord => {
      Object.assign(process.env, { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port });
      return inKubernetes(name, { directory });
    };
    return { open, close: async () => {} };
  }
  if (url.startsWith('mongodb:')) {
    const client = new MongoClient(url);
    return { open: (name) => inMongo(client.db().collection('raftbeat'), name), close: () => client.close() };
  }
  if (url.startsWith('mysql:')) {
    // Equal options would give two clients the same record, and therefore one connection.
    const options = { uri: url, connectAttributes: { client: crypto.randomUUID() } };
    return { open: (name) => inMysql(options, name), close: async () => {} };
  }
  const pool = new pg.Pool({ connectionString: url, max: 1 });
  return { open: (name) => inPostgres(pool, name, { schema: 'public' }), close: () => pool.end() };
}
