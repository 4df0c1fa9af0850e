import { isInstalled } from '../../support/debian.ts';
import { findKubernetes, Kubernetes } from '../../support/servers/kubernetes.ts';
import { findMongo, startMongod } from '../../support/servers/mongo.ts';
import { findMariadb, startMysql } from '../../support/servers/mysql.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { REDIS, Server } from '../../support/servers/server.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import type { ServerName } from './programs.ts';

export interface Started {
  /** The variables with which a program finds the server. */
  readonly env: NodeJS.ProcessEnv;
  end(): Promise<unknown>;
}

/** Each function returns null if its server is not installed. */
export const START: Readonly<Record<ServerName, () => Promise<Started | null>>> = {
  async postgres() {
    if (!(await hasPostgres())) return null;
    const { url, end } = await startPostgres('max_connections=300');
    return { env: { DATABASE_URL: url }, end };
  },
  async mysql() {
    const product = await findMariadb();
    if (product === null) return null;
    const { url, end } = await startMysql(product);
    return { env: { DATABASE_URL: url }, end };
  },
  async mongodb() {
    const bin = await findMongo();
    if (bin === null) return null;
    const [directory, remove] = await makeDirectory();
    const server = await startMongod(bin, directory);
    return {
      env: { DATABASE_URL: `mongodb://${server.address}/test` },
      end: () => server.end().then(remove),
    };
  },
  async kubernetes() {
    const bin = await findKubernetes();
    if (bin === null) return null;
    const cluster = await Kubernetes.start(bin);
    const { directory } = await cluster.account();
    const env = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: `${cluster.port}`,
      ACCOUNT: directory,
    };
    return { env, end: () => cluster.end() };
  },
  async redis() {
    if (!(await isInstalled('redis-server'))) return null;
    const server = await Server.start(REDIS);
    return { env: { REDIS_URL: `redis://${server.address}` }, end: () => server.end() };
  },
};
